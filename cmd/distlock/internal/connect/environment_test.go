package connect

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAVariableLosesItsPasswordsAndNothingElse(t *testing.T) {
	for k, cases := range map[kind]map[string]string{
		nodes: {
			"a.invalid:1, b.invalid:2":                          "a.invalid:1, b.invalid:2",
			"rediss://app:Zq1@a.invalid/2?protocol=2":           "rediss://app@a.invalid/2?protocol=2",
			"redis://:Zq1,Zq2@a.invalid:1 b.invalid:2":          "redis://a.invalid:1,b.invalid:2",
			`"valkey://:Zq1@Zq2@a.invalid", unix://:Zq%31@/s@1`: "redis://a.invalid,unix:///s@1",
			"redis://:Zq1@a.invalid:1,,b.invalid:2":             withheld,
			"redis://:Zq1/Zq2@a.invalid":                        withheld,
			"redis://app:12?Zq1@a.invalid":                      withheld,
			"redis://a.invalid?password=Zq1":                    withheld,
			"app:Zq1@a.invalid:1":                               withheld,
		},
		cluster: {"redis://:Zq1@a.invalid?addr=b.invalid:2": "redis://a.invalid?addr=b.invalid:2"},
		sentinels: {
			"redis://s:Zq1@a.invalid?password=Zq2&username=u&master_name=m": "redis://s@a.invalid?username=u&master_name=m",
			"redis://:@a.invalid?master_name=m&password=Zq1":                "redis://:@a.invalid?master_name=m",
			"a.invalid:1?master_name=m&password=Zq1":                        "a.invalid:1?master_name=m",
			"redis://a.invalid?master_name=m&password=Zq1&Zq2":              withheld,
		},
	} {
		for value, want := range cases {
			public := WithoutSecrets([]string{PasswordEnv + "=Zq1", "MAIL=a@b", k.env + "=" + value})
			require.Equal(t, []string{"MAIL=a@b", k.env + "=" + want}, public, value)
		}
		_, err := parseURL(k, withheld, false)
		require.ErrorContains(t, err, "an outer distlock run has withheld")
	}
}
