//go:build integration && long && unix

package docs_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/child"
	"github.com/lilith/distlock/internal/test/redistest"
)

// The test needs etcd and kube-apiserver on the PATH: bash .ci/long kubernetes fetches them.
func TestAnAPIServerAcceptsEachManifest(t *testing.T) {
	server := startAPIServer(t)
	header, created := regexp.MustCompile(`^apiVersion: (\S+)\nkind: (\w+)\n`), 0
	for _, page := range pages(t) {
		for _, b := range blocks(t, page) {
			m := header.FindStringSubmatch(b.text)
			if m == nil {
				continue
			}
			path := "/apis/" + m[1] + "/namespaces/default/" + strings.ToLower(m[2]) + "s?fieldValidation=Strict"
			misspelt := strings.Replace(b.text, "terminationGracePeriodSeconds", "terminationGracePeriod", 1)
			answer, text := server.ask(http.MethodPost, path, misspelt)
			require.Equal(t, http.StatusBadRequest, answer.StatusCode, "the server accepts anything: %s", text)

			answer, text = server.ask(http.MethodPost, path, b.text)
			require.Equal(t, http.StatusCreated, answer.StatusCode, "%s: %s", page, text)
			require.Empty(t, answer.Header.Values("Warning"), page)
			created++
		}
	}
	require.Equal(t, 3, created, "two Deployments and a CronJob")
}

// An apiServer has no kubelet and no controller, so it runs nothing and fetches no image.
type apiServer struct {
	t           *testing.T
	addr, token string
	certFile    string // which the server writes at its start
}

func startAPIServer(t *testing.T) *apiServer {
	dir := t.TempDir()
	s := &apiServer{t: t, addr: redistest.ClosedAddr(t), token: rand.Text(), certFile: filepath.Join(dir, "apiserver.crt")}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalECPrivateKey(key)
	require.NoError(t, err)
	encoded := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
	require.NoError(t, os.WriteFile(filepath.Join(dir, "accounts.key"), encoded, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokens"), []byte(s.token+",admin,1,system:masters\n"), 0o600))

	etcd, peer := "http://"+redistest.ClosedAddr(t), "http://"+redistest.ClosedAddr(t)
	startProgram(t, dir, "etcd", "--data-dir=etcd", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	startProgram(t, dir, "kube-apiserver", "--etcd-servers="+etcd, "--cert-dir="+dir, "--token-auth-file=tokens",
		"--bind-address=127.0.0.1", "--secure-port="+portOf(s.addr), "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
		"--service-account-issuer=test", "--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key")
	require.Eventually(t, func() bool {
		answer, _ := s.ask(http.MethodGet, "/api/v1/namespaces/default", "")
		return answer.StatusCode == http.StatusOK
	}, 3*time.Minute, 200*time.Millisecond, "the API server does not start")
	return s
}

func startProgram(t *testing.T, dir, name string, args ...string) {
	cmd := exec.Command(name, args...)
	var output strings.Builder
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{}, &output, &output
	process, err := child.Start(cmd, func() { _ = cmd.Wait() })
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = process.Kill()
		if t.Failed() {
			t.Logf("%s:\n%s", name, &output)
		}
	})
}

// ask returns an answer with the status 0 if the request has failed.
func (s *apiServer) ask(method, path, manifest string) (_ *http.Response, text string) {
	roots := x509.NewCertPool()
	certs, _ := os.ReadFile(s.certFile)
	roots.AppendCertsFromPEM(certs)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(s.t.Context(), method, "https://"+s.addr+path, strings.NewReader(manifest))
	if err != nil {
		return new(http.Response), err.Error()
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	request.Header.Set("Content-Type", "application/yaml")
	answer, err := client.Do(request)
	if err != nil {
		return new(http.Response), err.Error()
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body)
	return answer, string(body)
}
