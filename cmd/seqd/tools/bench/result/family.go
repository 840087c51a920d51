package result

import (
	"cmp"
	"slices"
)

// Families groups the workloads that differ only in CACHE. Each family is a list of indexes in points, in increasing
// order of CACHE. The families are in the order of their first workload.
//
// The second result is the index of the main family, which decides the recommendation, or -1 if no family compares
// CACHE sizes. The main family is the first one with the most clients.
func Families(points []Point) (families [][]int, main int) {
	index := map[Point]int{}
	for i, p := range points {
		p.Cache = 0
		if _, ok := index[p]; !ok {
			index[p] = len(families)
			families = append(families, nil)
		}
		families[index[p]] = append(families[index[p]], i)
	}

	main = -1
	for i, f := range families {
		slices.SortStableFunc(f, func(a, b int) int { return cmp.Compare(points[a].Cache, points[b].Cache) })
		if len(f) > 1 && (main < 0 || points[f[0]].Clients > points[families[main][0]].Clients) {
			main = i
		}
	}

	return families, main
}

// Rates returns the throughput of one target for each workload of a family. In the inner slices, which have the same
// length, elements with the same index belong to the same round. A missing measurement is 0.
func (r *Run) Rates(target int, family []int) [][]float64 {
	rates := make([][]float64, len(family))
	column := map[int]int{}
	for i, point := range family {
		for _, s := range r.At(target, point) {
			if _, ok := column[s.Round]; !ok {
				column[s.Round] = len(column)
				for j := range rates {
					rates[j] = append(rates[j], 0)
				}
			}
			rates[i][column[s.Round]] = s.ValuesPerSecond()
		}
	}

	return rates
}
