package figure

import (
	"math"
	"strings"

	"gonum.org/v1/plot"
)

// logTicks puts ticks at 1, 2 and 5 times each power of ten, and labels those with enough space.
type logTicks struct {
	format func(float64) string
	dense  float64 // with fewer powers of ten than this, 2 and 5 have labels too
}

// Ticks returns the ticks between lo and hi.
func (t logTicks) Ticks(lo, hi float64) []plot.Tick {
	wide := math.Log10(hi / lo)
	every := max(1, math.Ceil(wide/(3*t.dense)))
	var ticks []plot.Tick
	for power := math.Floor(math.Log10(lo)); power <= math.Ceil(math.Log10(hi)); power++ {
		for _, digit := range []float64{1, 2, 5} {
			v := digit * math.Pow(10, power)
			if v < lo*0.999 || v > hi*1.001 {
				continue
			}
			tick := plot.Tick{Value: v}
			if digit == 1 && math.Mod(power, every) == 0 || wide < t.dense {
				tick.Label = short(t.format(v))
			}
			ticks = append(ticks, tick)
		}
	}
	return ticks
}

// evenTicks are the default ticks, with units.
type evenTicks struct {
	format func(float64) string
}

// Ticks returns the ticks between lo and hi.
func (t evenTicks) Ticks(lo, hi float64) []plot.Tick {
	ticks := plot.DefaultTicks{}.Ticks(lo, hi)
	for i := range ticks {
		if ticks[i].Label != "" {
			ticks[i].Label = short(t.format(ticks[i].Value))
		}
	}
	return ticks
}

// short removes trailing zeros after the decimal point.
func short(text string) string {
	number, unit, _ := strings.Cut(text, " ")
	if strings.Contains(number, ".") {
		number = strings.TrimRight(strings.TrimRight(number, "0"), ".")
	}
	return strings.TrimSpace(number + " " + unit)
}

// logScale is plot.LogScale, but accepts limits that are 0 because of a rounding error.
type logScale struct{}

// Normalize returns the position of x between lo and hi, from 0 to 1.
func (logScale) Normalize(lo, hi, x float64) float64 {
	x = math.Max(x, lo)
	return math.Log(x/lo) / math.Log(hi/lo)
}
