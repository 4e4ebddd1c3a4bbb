//go:build race

package sim_test

const raceEnabled = true

// usualSeeds is lower than without the race detector, because each seed takes ten times as long.
const usualSeeds = 6
