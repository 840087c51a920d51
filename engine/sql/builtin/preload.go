package builtin

// Preload reads the tables that are otherwise read at first use. That takes about 30 ms, which the first statement
// would have to wait for.
func Preload() {
	load()
	relations()
	extensions()
}
