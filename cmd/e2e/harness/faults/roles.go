package faults

import "slices"

// Roles holds the indexes of three nodes, by the role that each had before the fault.
type Roles struct{ Leader, Follower, Third int }

// NewRoles assigns the roles in a cluster of three. The follower is the node after the leader if turn is even, and the
// node before it if turn is odd.
func NewRoles(leader, turn int) Roles {
	return Roles{
		Leader:   leader,
		Follower: (leader + 1 + turn%2) % 3,
		Third:    (leader + 2 - turn%2) % 3,
	}
}

// Target selects the nodes that a fault affects.
type Target func(Roles) []int

// Leader selects the leader.
func Leader(r Roles) []int { return []int{r.Leader} }

// Follower selects one follower.
func Follower(r Roles) []int { return []int{r.Follower} }

// Third selects the other follower.
func Third(r Roles) []int { return []int{r.Third} }

// Followers selects both followers.
func Followers(r Roles) []int { return []int{r.Follower, r.Third} }

// All selects all three nodes.
func All(r Roles) []int { return []int{r.Leader, r.Follower, r.Third} }

// AllBut selects the nodes that t does not select.
func AllBut(t Target) Target {
	return func(r Roles) []int {
		return slices.DeleteFunc(All(r), func(node int) bool { return slices.Contains(t(r), node) })
	}
}
