package time

import (
	"syscall"
	"unsafe"
)

// labClock is by how much the wall clock is off, in seconds.
var labClock = func() *int64 {
	s, _ := syscall.Getenv("SUFFRAGE_LAB_CLOCK")
	if s != "" && s[0] == '/' {
		fd, err := syscall.Open(s, syscall.O_RDONLY, 0)
		if err != nil {
			panic("SUFFRAGE_LAB_CLOCK: open " + s + ": " + err.Error())
		}
		b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
		if err != nil {
			panic("SUFFRAGE_LAB_CLOCK: map " + s + ": " + err.Error())
		}
		return (*int64)(unsafe.Pointer(&b[0]))
	}
	sign, sec := int64(1), int64(0)
	for _, c := range s {
		if c == '-' {
			sign = -1
		} else {
			sec = 10*sec + int64(c-'0')
		}
	}
	sec *= sign
	return &sec
}()
