//go:build integration

package report_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// browser returns the path of Chromium. It skips the test if Chromium is not installed.
func browser(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("needs Chromium")
	return ""
}

// render returns the DOM of a page after Chromium has run its script.
func render(t *testing.T, chromium, page string) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "report.html")
	require.NoError(t, os.WriteFile(file, []byte(page), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, chromium, "--headless", "--disable-gpu", "--disable-quic",
		"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--user-data-dir="+filepath.Join(dir, "profile"), "--virtual-time-budget=10000", "--dump-dom", "file://"+file)
	if os.Geteuid() == 0 { // Chromium has no sandbox for root
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	cmd.WaitDelay = time.Second
	shown, err := cmd.Output()
	if err != nil {
		t.Skipf("%s does not run here: %v", chromium, err)
	}
	return string(shown)
}

func TestBrowserDrawsTheTimeline(t *testing.T) {
	page := render(t, browser(t), pageOf(t, sampleReport(7, true)))
	// The script sets the visible range and shows the chart.
	require.Regexp(t, `<span id="range">0\.\d+ s – 31\.\d+ s of 31\.\d+ s</span>`, page)
	require.Regexp(t, `<canvas id="chart"[^>]* width="\d{3,}" height="\d{3,}"`, page)
	require.NotRegexp(t, `<canvas[^>]* hidden`, page)
	require.Len(t, regexp.MustCompile(`<button[^>]*hidden`).FindAllString(page, -1), 0)
}

func TestBrowserZooms(t *testing.T) {
	chromium := browser(t)
	for name, c := range map[string]struct{ script, want string }{
		"button":    {`document.querySelector('[data-do=in]').click()`, `[1-9]\d*\.\d+ s – [12]\d\.\d+ s of 31\.\d+ s`},
		"all":       {`document.querySelector('[data-do=in]').click();document.querySelector('[data-do=all]').click()`, `0\.\d+ s – 31\.\d+ s of 31\.\d+ s`},
		"key":       {`document.getElementById('chart').dispatchEvent(new KeyboardEvent('keydown', {key: '+'}))`, `[1-9]\d*\.\d+ s – [12]\d\.\d+ s of 31\.\d+ s`},
		"a finding": {`document.querySelector('a.zoom').click()`, `8\.\d+ s – 15\.\d+ s of 31\.\d+ s`},
	} {
		t.Run(name, func(t *testing.T) {
			page := pageOf(t, sampleReport(7, true))
			// The page's policy would block the script of the test.
			page = regexp.MustCompile(`<meta http-equiv="Content-Security-Policy"[^>]*>`).ReplaceAllLiteralString(page, "")
			page = strings.Replace(page, "</body>", "<script>"+c.script+"</script></body>", 1)
			shown := regexp.MustCompile(`<span id="range">([^<]*)</span>`).FindStringSubmatch(render(t, chromium, page))
			require.Len(t, shown, 2)
			require.Regexp(t, "^"+c.want+"$", shown[1])
		})
	}
}

func TestBrowserUnfoldsTheClients(t *testing.T) {
	chromium, page := browser(t), pageOf(t, sampleReport(7, false))
	height := func(page string) int {
		found := regexp.MustCompile(`<canvas[^>]* height="(\d+)"`).FindStringSubmatch(render(t, chromium, page))
		require.Len(t, found, 2)
		n, err := strconv.Atoi(found[1])
		require.NoError(t, err)
		return n
	}
	folded := height(page)
	page = regexp.MustCompile(`<meta http-equiv="Content-Security-Policy"[^>]*>`).ReplaceAllLiteralString(page, "")
	page = strings.Replace(page, "</body>", "<script>document.querySelector('#clients summary').click()</script></body>", 1)
	require.Greater(t, height(page), folded)
}

func TestBrowserShowsAPageWithoutATimeline(t *testing.T) {
	r := sampleReport(7, false)
	r.Seeds, r.History = 2000, nil
	page := pageOf(t, r)
	requireBalanced(t, page)
	for _, id := range []string{"timeline", "latency"} {
		require.NotContains(t, page, `<section id="`+id+`"`)
		require.NotContains(t, page, `href="#`+id)
	}
	require.Contains(t, page, "2000 seeds from 7 on")
	shown := render(t, browser(t), page)
	require.Len(t, regexp.MustCompile(`<button[^>]*hidden`).FindAllString(shown, -1), 0, "the script must not fail")
}
