// Package page has the template, the style and the script of the HTML report.
package page

import (
	"crypto/sha256"
	_ "embed" // for the parts of the page
	"encoding/base64"
	"html/template"
	"sync"
)

//go:embed report.tmpl.html
var pageTemplate string

//go:embed report.css
var pageStyle string

//go:embed report.js
var pageScript string

// Template returns the template of the page. It is parsed on first use, because most programs that
// import this package write no report.
var Template = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("report").Funcs(template.FuncMap{
		"style":  func() template.CSS { return template.CSS(pageStyle) },
		"script": func() template.JS { return template.JS(pageScript) },
		"policy": func() string {
			return "default-src 'none'; img-src data:; base-uri 'none'; form-action 'none'; style-src " +
				hashSource(pageStyle) + "; script-src " + hashSource(pageScript)
		},
	}).Parse(pageTemplate))
})

// hashSource returns the source expression of an inline element for the content security policy.
func hashSource(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
