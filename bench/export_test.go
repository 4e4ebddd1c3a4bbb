package main

var (
	Execute     = execute
	NewCommand  = newCommand
	NewProgress = newProgress
	Write       = write
)

// The methods of a progress.
var (
	Show = (*progress).show
	Done = (*progress).done
)
