package released_test

// These packages do not compile if a released name is missing.
import (
	_ "github.com/lilith/distlock/internal/test/released/83829cb"
	_ "github.com/lilith/distlock/internal/test/released/ac75b9d"
)
