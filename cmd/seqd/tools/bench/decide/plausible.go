package decide

// plausible returns the indexes of the sizes that the rule accepts for some true ratios within the intervals. It
// mirrors apply, but a condition needs to hold only for a part of an interval.
func plausible(n int, ratio func(larger, smaller int) Interval) []int {
	var list []int
	for i := range n {
		var low, high float64 // bounds of the throughput of the fastest larger size, relative to size i
		for j := i + 1; j < n; j++ {
			low = max(low, ratio(j, i).Low)
			high = max(high, ratio(j, i).High)
		}

		maybeSufficient := low <= 1+MaxGain
		maybeWorthwhile := i == 0 || ratio(i, 0).High > 1+MinGain
		if maybeSufficient && maybeWorthwhile {
			list = append(list, i)
		}

		maybeTooSmall := high > 1+MinGain
		maybePointless := i > 0 && ratio(i, 0).Low <= 1+MaxGain
		if !maybeTooSmall && !maybePointless {
			break
		}
	}

	return list
}
