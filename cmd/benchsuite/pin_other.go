//go:build !linux

package main

import "errors"

func pin([]int) (unpin func(), err error) {
	return func() {}, errors.New("only Linux can pin processes to one core")
}
