// Package figure draws the charts of the manual as SVG: a curve, distributions of latency, and the
// successes in overload. A contestant has the same colour in all figures. The library is blue, and
// the reference implementations of package peer are grey.
package figure
