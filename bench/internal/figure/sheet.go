package figure

import (
	"bytes"
	"image/color"

	"golang.org/x/image/font"
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// Sizes, in points.
const (
	width      = vg.Length(720)
	margin     = vg.Length(12)
	titleSize  = 14
	panelSize  = 11
	labelSize  = 10
	tickSize   = 9
	titleRoom  = vg.Length(24)
	noteRoom   = vg.Length(18) // for the line below the title
	legendRoom = vg.Length(15) // for each row
	legendGap  = vg.Length(8)  // below the last row
)

// A sheet is one SVG file: a title, an optional note and legend, and panels.
type sheet struct {
	canvas *vgsvg.Canvas
	body   draw.Canvas // remaining area
}

// newSheet returns a sheet with the given height for its panels. note and names may be empty.
func newSheet(title, note string, names []string, room vg.Length) *sheet {
	rows := legendRows(names)
	height := 2*margin + titleRoom + room
	if note != "" {
		height += noteRoom
	}
	if len(rows) > 0 {
		height += vg.Length(len(rows))*legendRoom + legendGap
	}
	c := vgsvg.New(width, height)
	s := &sheet{canvas: c, body: draw.New(c)}
	s.body.SetColor(background)
	s.body.Fill(s.body.Path())
	s.body = draw.Crop(s.body, margin, -margin, margin, -margin)
	write(s.body, vg.Point{X: s.body.Min.X, Y: s.body.Max.Y}, title, bold(titleSize))
	s.body = draw.Crop(s.body, 0, 0, 0, -titleRoom)
	if note != "" {
		write(s.body, vg.Point{X: s.body.Min.X, Y: s.body.Max.Y}, note, style(labelSize, secondaryColor, draw.XLeft, draw.YTop))
		s.body = draw.Crop(s.body, 0, 0, 0, -noteRoom)
	}
	for _, row := range rows {
		drawLegend(s.body, row)
		s.body = draw.Crop(s.body, 0, 0, 0, -legendRoom)
	}
	if len(rows) > 0 {
		s.body = draw.Crop(s.body, 0, 0, 0, -legendGap)
	}
	return s
}

// family lists fonts with the same metrics.
const family = "font-family:'Liberation Sans',Arial,Helvetica,sans-serif"

// svg returns the content of the file.
func (s *sheet) svg() ([]byte, error) {
	var b bytes.Buffer
	if _, err := s.canvas.WriteTo(&b); err != nil {
		return nil, err
	}
	return bytes.ReplaceAll(b.Bytes(), []byte("font-family:Liberation Sans"), []byte(family)), nil
}

func style(size vg.Length, c color.Color, x text.XAlignment, y text.YAlignment) text.Style {
	st := plot.New().Title.TextStyle // provides the text measurement
	st.Font.Variant = "Sans"
	st.Font.Size = size
	st.Color, st.XAlign, st.YAlign = c, x, y
	return st
}

func plain(size vg.Length) text.Style { return style(size, textColor, draw.XLeft, draw.YCenter) }

func bold(size vg.Length) text.Style {
	st := style(size, textColor, draw.XLeft, draw.YTop)
	st.Font.Weight = font.WeightBold
	return st
}

func write(c draw.Canvas, at vg.Point, s string, st text.Style) { c.FillText(st, at, s) }

// newPlot returns an empty plot with the common style.
func newPlot(title string) *plot.Plot {
	p := plot.New()
	p.Title.Text = title
	p.Title.TextStyle = bold(panelSize)
	p.Title.TextStyle.XAlign = draw.XCenter
	p.Title.Padding = 4
	for _, a := range []*plot.Axis{&p.X, &p.Y} {
		a.Label.TextStyle.Font.Variant, a.Label.TextStyle.Font.Size = "Sans", labelSize
		a.Label.TextStyle.Color = textColor
		a.Label.Padding = 3
		a.Tick.Label.Font.Variant, a.Tick.Label.Font.Size = "Sans", tickSize
		a.Tick.Label.Color = textColor
		a.Tick.Length = 3
		a.Tick.Color, a.Color = secondaryColor, secondaryColor
		a.Width, a.Tick.Width = 0.6, 0.6
	}
	p.X.Padding, p.Y.Padding = 0, 0
	return p
}

// rows draws the plots in rows of the given number of columns.
func (s *sheet) rows(plots []*plot.Plot, columns int) {
	t := draw.Tiles{Rows: (len(plots) + columns - 1) / columns, Cols: columns, PadX: 16, PadY: 10}
	for i, p := range plots {
		p.Draw(t.At(s.body, i%columns, i/columns))
	}
}
