//go:build !unix

package progress

import "os"

// terminalWidth returns the minimum number of columns of a terminal.
func terminalWidth(*os.File) int { return defaultWidth }
