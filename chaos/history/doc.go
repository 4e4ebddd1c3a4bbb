// Package history defines the records of a fault test: the operations of clients, the faults, the
// resources that clients use under their locks, and the verdict on all of it.
//
// Package chaos makes and checks the records.
package history
