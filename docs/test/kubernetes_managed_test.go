//go:build integration && unix

package docs_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/certs"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// A managedServer has TLS, and the user of kubernetes.md, who may not call CONFIG.
type managedServer struct {
	*redistest.Server
	tlsAddr string
}

// startManagedServer writes ca.crt to dir, or uses the certificates that are there.
func startManagedServer(t *testing.T, dir string) *managedServer {
	own := filepath.Join(dir, "server.pem")
	if _, err := os.Stat(own); err != nil {
		authority, err := certs.NewAuthority("docs")
		require.NoError(t, err)
		cert, err := authority.Issue()
		require.NoError(t, err)
		key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "ca.crt"), authority.PEM(), 0o600))
		require.NoError(t, os.WriteFile(own, slices.Concat(
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}),
			pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), 0o600))
	}
	addr := redistest.ClosedAddr(t)
	return &managedServer{tlsAddr: addr, Server: redistest.Start(t, append([]string{
		"--tls-port", portOf(addr), "--tls-cert-file", own, "--tls-key-file", own, "--tls-auth-clients", "no",
		"--user", "app", "on", ">" + podPassword,
	}, wordsOfBlock(t, "~myapp:")...)...)}
}

// wordsOfBlock returns the words of the block in kubernetes.md that begins with prefix.
func wordsOfBlock(t *testing.T, prefix string) []string {
	all := blocks(t, manual("kubernetes.md"))
	i := slices.IndexFunc(all, func(b block) bool { return strings.HasPrefix(b.text, prefix) })
	require.GreaterOrEqual(t, i, 0, "no block begins with %q", prefix)
	return strings.Fields(strings.ReplaceAll(all[i].text, "\\\n", ""))
}

func leadInAPod(ctx context.Context, addr, caFile string) error {
	ca, err := os.ReadFile(caFile) // /etc/redis/ca.crt in the manifest
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := redis.NewClient(&redis.Options{
		Addr:      addr, // the primary endpoint
		Username:  os.Getenv("REDIS_USERNAME"),
		Password:  os.Getenv("REDIS_PASSWORD"),
		TLSConfig: &tls.Config{RootCAs: roots}, // nil roots trust the system's CAs
	})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", Owner: os.Getenv("POD_NAME"), TTL: 30 * time.Second})
	if err != nil {
		return err
	}
	defer client.Close()
	defer locker.Close()
	return locker.Lead(ctx, "dispatcher", func(context.Context) error { return nil })
}

func TestTheConfigOfKubernetesLeads(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("REDIS_USERNAME", "app")
	t.Setenv("REDIS_PASSWORD", podPassword)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, leadInAPod(ctx, startManagedServer(t, dir).tlsAddr, filepath.Join(dir, "ca.crt")))
}

func (r leaderRecipe) playCheck(t *testing.T) {
	dir := t.TempDir()
	master := startManagedServer(t, dir)
	startManagedServer(t, dir).Follow(master.Server)
	master.AwaitReplica()
	line := strings.Join(wordsOfBlock(t, "distlock check")[1:], " ")
	cmd := exec.Command(filepath.Join(r.bin, "distlock"),
		strings.Fields(localize(t, strings.NewReplacer("redis.example.com:6379", master.tlsAddr), line))...)
	cmd.Dir, cmd.Env = dir, []string{"DISTLOCK_PASSWORD=" + podPassword}
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.NotContains(t, string(output), "ACL SETUSER", "the user lacks a permission")
	t.Logf("%s", output)
}

func TestNoACLRuleLetsItsUserPublishToTheSentinels(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	if server.Try("ACL", "SETUSER", "other", "(+get)") != nil {
		t.Skip("Redis 6 has no selectors")
	}
	ofKubernetes := []any{"ACL", "SETUSER", "app", "on"}
	for _, word := range wordsOfBlock(t, "~myapp:") {
		ofKubernetes = append(ofKubernetes, word)
	}
	for _, rule := range [][]any{aclRule(t), ofKubernetes} {
		server.Do("ACL", "DELUSER", "app")
		server.Do(rule...)
		require.Equal(t, "OK", server.Do("ACL", "DRYRUN", "app", "PSUBSCRIBE", "__sentinel__:hello"))
		require.NotEqual(t, "OK", server.Do("ACL", "DRYRUN", "app", "PUBLISH", "__sentinel__:hello", "false"))
	}
}
