package probes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// These are the limits of a kubelet.
const (
	maxRedirects = 10
	maxBodyBytes = 10 << 10
)

var errRedirects = fmt.Errorf("the program has answered with %d redirects", maxRedirects)

// client asks as a kubelet does. It takes no proxy from the environment, and verifies no certificate,
// because a program's certificate is rarely valid for the address of its probe.
var client = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	CheckRedirect: checkRedirect,
	Timeout:       connectionTimeout,
}

// checkRedirect follows a redirect only on the same host. Any other is the last answer, and so a success.
func checkRedirect(next *http.Request, via []*http.Request) error {
	switch {
	case next.URL.Hostname() != via[0].URL.Hostname():
		return http.ErrUseLastResponse
	case len(via) >= maxRedirects:
		return errRedirects
	default:
		return nil
	}
}

// ask fails unless the answer has a status that Kubernetes counts as a success. Anybody who can reach the port reads
// the error, so it has neither the URL's path nor any text of the command.
func ask(ctx context.Context, target *url.URL) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return errors.New("the program's URL is not valid")
	}
	defer client.CloseIdleConnections() // A dial or a TLS handshake would otherwise outlast its request.
	answer, err := client.Do(request)
	if errors.Is(err, errRedirects) {
		return errRedirects
	}
	if err != nil {
		return errors.New("the program does not answer")
	}
	defer answer.Body.Close()
	if answer.StatusCode < http.StatusOK || answer.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("the program has answered with the status %d", answer.StatusCode)
	}
	if _, err := io.Copy(io.Discard, io.LimitReader(answer.Body, maxBodyBytes)); err != nil {
		return errors.New("the program does not finish its answer")
	}
	return nil
}
