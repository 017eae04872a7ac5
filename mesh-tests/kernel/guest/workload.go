package guest

import (
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

const mebibyte = 1 << 20

func allocate(size int) ([]byte, error) {
	return syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_POPULATE)
}

// Churn allocates memory, and writes to one page after the other for ever.
func Churn(mebibytes int) error {
	memory, err := allocate(mebibytes * mebibyte)
	if err != nil {
		return err
	}
	for {
		for i := 0; i < len(memory); i += os.Getpagesize() {
			memory[i]++
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// Squeeze takes memory until only that much is available, and keeps it so. It gives memory back when others need more,
// so the kernel kills nobody.
func Squeeze(mebibytes int) error {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}

	var held [][]byte
	for {
		memory, err := proc.Meminfo()
		if err != nil {
			return err
		}
		if memory.MemAvailableBytes == nil {
			return errors.New("/proc/meminfo lacks MemAvailable")
		}

		spare := int(*memory.MemAvailableBytes/mebibyte) - mebibytes
		switch {
		case spare > 0:
			var more []byte
			more, err = allocate(mebibyte)
			held = append(held, more)
		case spare < -2 && len(held) > 0:
			err = syscall.Munmap(held[0])
			held = held[1:]
		default:
			time.Sleep(50 * time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
}
