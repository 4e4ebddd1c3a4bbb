package client

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestAClientProcessGetsTheWholeConfigExceptHooks(t *testing.T) {
	t.Parallel()
	var c distlock.Config
	v := reflect.ValueOf(&c).Elem()
	for i := range v.NumField() {
		field := v.Field(i)
		switch field.Kind() {
		case reflect.String:
			field.SetString("x")
		case reflect.Bool:
			field.SetBool(true)
		case reflect.Int, reflect.Int64:
			field.SetInt(int64(i + 1))
		case reflect.Float64:
			field.SetFloat(float64(i + 1))
		default:
			require.Contains(t, []string{"Trace", "filled"}, v.Type().Field(i).Name, "a field that client processes do not get")
		}
	}
	require.Equal(t, c, lockerSettingsOf(c).config())
}

func TestMainReturnsIfTheProcessIsNoClient(t *testing.T) {
	t.Parallel()
	Main() // returns
}
