//go:build integration && unix

package docs_test

import (
	"crypto/tls"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/lilith/distlock/internal/rig/certs"
)

// A cronJob has the fields of the manifest that decide what its container runs.
type cronJob struct {
	Spec struct {
		JobTemplate struct {
			Spec struct {
				Template struct {
					Spec struct {
						Containers []struct {
							Command []string
							Mounts  []struct {
								Path string `yaml:"mountPath"`
							} `yaml:"volumeMounts"`
						}
					}
				}
			}
		} `yaml:"jobTemplate"`
	}
}

func TestTheCronJobRunsOnceWithItsSecret(t *testing.T) {
	authority, err := certs.NewAuthority("docs")
	require.NoError(t, err)
	cert, err := authority.Issue()
	require.NoError(t, err)
	server, err := miniredis.RunTLS(&tls.Config{Certificates: []tls.Certificate{*cert}})
	require.NoError(t, err)
	defer server.Close()
	server.RequireUserAuth("app", "secret")

	dir := t.TempDir() // the mounted secret and the programs of the image
	for name, text := range map[string]string{
		"password": "secret\n", "ca.crt": string(authority.PEM()), "report": "echo the report\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	output, err := exec.Command("go", "-C", root, "build", "-ldflags=-w", "-o", dir, "./cmd/distlock").CombinedOutput()
	require.NoError(t, err, string(output))
	t.Setenv("PATH", dir)

	var manifest cronJob
	require.NoError(t, yaml.Unmarshal([]byte(yamlBlocks(t, "kubernetes.md")[3]), &manifest))
	container := manifest.Spec.JobTemplate.Spec.Template.Spec.Containers[0]
	local := strings.NewReplacer(container.Mounts[0].Path, dir, "redis.example.com:6379", server.Addr(), "--wait=1h", "--wait=1m")
	command := strings.Split(local.Replace(strings.Join(container.Command, "\n")), "\n")
	require.Contains(t, command, "--node=rediss://app@"+server.Addr())
	for _, want := range []string{"^the report\n$", "^distlock: skipped: .*myapp:nightly-report.*\n$"} {
		output, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		require.NoError(t, err, string(output))
		require.Regexp(t, want, string(output))
	}
}
