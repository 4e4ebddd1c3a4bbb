// Code generated from the exported names of commit 83829cb. DO NOT EDIT.

package released

// is compiles only if the field has this very type.
func is[T any](*T) {}
