// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

package released

// is compiles only if the field has this very type.
func is[T any](*T) {}
