package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// diskBytes is the capacity. Only the blocks that are written use memory.
const diskBytes = 4 << 30

// maxBurst is how much idle time a disk can make up for, so that oversleeping costs no bandwidth.
const maxBurst = time.Millisecond

// A disk is an ext4 file system on a loop device. The device's image is a FUSE file in memory, and
// the kernel turns each cache flush of the device into an fsync of that file.
type disk struct {
	fs.Inode
	image            []byte
	flushNanoseconds atomic.Int64
	directory        string
	// bytesPerSecond limits writes, unless it is 0.
	bytesPerSecond atomic.Int64
	// transferring guards busyUntil, and admits one write at a time.
	transferring sync.Mutex
	busyUntil    time.Time
}

func (d *disk) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, diskBytes
	return fs.OK
}

func (d *disk) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, 0, fs.OK
}

func (d *disk) Read(_ context.Context, _ fs.FileHandle, to []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	count := copy(to, d.image[offset:])
	return fuse.ReadResultData(to[:count]), fs.OK
}

func (d *disk) Write(_ context.Context, _ fs.FileHandle, from []byte, offset int64) (uint32, syscall.Errno) {
	d.transfer(len(from))
	return uint32(copy(d.image[offset:], from)), fs.OK
}

// transfer waits for as long as the disk takes to write count bytes.
func (d *disk) transfer(count int) {
	bytesPerSecond := d.bytesPerSecond.Load()
	if bytesPerSecond == 0 {
		return
	}
	d.transferring.Lock()
	defer d.transferring.Unlock()
	if earliest := time.Now().Add(-maxBurst); d.busyUntil.Before(earliest) {
		d.busyUntil = earliest
	}
	d.busyUntil = d.busyUntil.Add(time.Duration(int64(count) * int64(time.Second) / bytesPerSecond))
	sleepUntil(d.busyUntil)
}

func (d *disk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	sleepUntil(time.Now().Add(time.Duration(d.flushNanoseconds.Load())))
	return fs.OK
}

func (d *disk) mount() (err error) {
	d.image, err = syscall.Mmap(-1, 0, diskBytes, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	if err != nil {
		return err
	}
	imageDirectory, err := os.MkdirTemp("", "quorate-image-")
	if err != nil {
		return err
	}
	// The loop device keeps the image open, so the FUSE mount can be detached on return.
	defer detach(imageDirectory)
	root := &fs.Inode{}
	_, err = fs.Mount(imageDirectory, root, &fs.Options{
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true,
			DisableXAttrs:     true,
			// The library logs the normal end of a detached mount as a failure.
			Logger: log.New(io.Discard, "", 0),
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild("image", root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return fmt.Errorf("cannot mount a FUSE file system: %w", err)
	}
	image := filepath.Join(imageDirectory, "image")
	// The image is already zeroed, so neither mkfs nor the kernel has to initialize it.
	if err := execute("mkfs.ext4", "-q", "-E", "lazy_itable_init,lazy_journal_init,nodiscard", image); err != nil {
		return err
	}
	if d.directory, err = os.MkdirTemp("", "quorate-disk-"); err != nil {
		return err
	}
	return execute("mount", "-t", "ext4", "-o", "loop,noinit_itable", image, d.directory)
}

func (d *disk) unmount() {
	d.flushNanoseconds.Store(0)
	d.bytesPerSecond.Store(0)
	if d.directory != "" {
		detach(d.directory)
	}
}

// detach removes a mount point, whether or not it is mounted or in use. Unmounting writes to the
// image, so it runs in another process: this one could otherwise wait for itself when killed.
func detach(directory string) {
	execute("umount", "--lazy", directory)
	os.Remove(directory)
}

func execute(name string, args ...string) error {
	if output, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, output)
	}
	return nil
}
