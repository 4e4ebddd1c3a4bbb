package transport

import (
	"reflect"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// clientTypes are the types of go-redis's clients that are not experimental.
var clientTypes = []reflect.Type{
	reflect.TypeFor[*redis.Client](), reflect.TypeFor[*redis.ClusterClient](), reflect.TypeFor[*redis.Ring](),
}

// unwrap returns the go-redis client that v is or embeds, or nil. A named field does not count,
// because nothing says that commands go there, except in go-redis's own AutoPipeliner.
func unwrap(v reflect.Value, depth int) redis.UniversalClient {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v = reflect.Indirect(v); v.Kind() != reflect.Struct || depth == 0 {
		return nil
	}
	if t := v.Type(); slices.Contains(clientTypes, reflect.PointerTo(t)) || isExperimental(t, multiDBClient) {
		if !v.CanAddr() {
			return nil
		}
		// Value.Interface refuses a value that was reached through an unexported field.
		client, _ := reflect.NewAt(t, v.Addr().UnsafePointer()).Interface().(redis.UniversalClient)
		return client
	}
	universal := reflect.TypeFor[redis.UniversalClient]()
	var found redis.UniversalClient
	for field, value := range v.Fields() {
		forwards := field.Anonymous || isExperimental(v.Type(), autoPipeliner)
		if !forwards || !field.Type.Implements(universal) && !reflect.PointerTo(field.Type).Implements(universal) {
			continue
		}
		inner := unwrap(value, depth-1)
		if inner == nil || found != nil && found != inner {
			return nil // which of them gets the commands is not known
		}
		found = inner
	}
	return found
}

// go-redis may rename its experimental types and options in a minor release. They are recognized by
// reflection, so that such a release cannot break the build of a program that imports the library.

// The beginnings of the names of experimental types.
const (
	multiDBClient = "MultiDB"
	autoPipeliner = "AutoPipeline"
)

// isExperimental reports whether t is, or points to, a type of go-redis whose name has the prefix.
func isExperimental(t reflect.Type, prefix string) bool {
	if t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t != nil && t.PkgPath() == clientTypes[0].Elem().PkgPath() && strings.HasPrefix(t.Name(), prefix)
}

// hasCache reports whether the options of a go-redis client enable its client-side cache.
func hasCache[O redis.Options | redis.ClusterOptions](options *O) bool {
	for _, name := range []string{"ClientSideCache", "ClientSideCacheConfig"} {
		if field := reflect.ValueOf(options).Elem().FieldByName(name); field.IsValid() && !field.IsZero() {
			return true
		}
	}
	return false
}
