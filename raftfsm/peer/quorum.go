package peer

// Quorum returns the number of voters that form a majority of the given number.
func Quorum(voters int) int { return voters/2 + 1 }
