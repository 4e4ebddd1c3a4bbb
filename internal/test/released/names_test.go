//go:build integration

package released_test

// This package does not compile if a released name is missing.
import _ "github.com/lilith/distlock/internal/test/released/testdata/c4f6f1a"
