package conda

import (
	"archive/tar"
	"archive/zip"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// A .conda file is a zip of two tar.zst members, whose names start with these prefixes.
const (
	infoMember    = "info-"
	payloadMember = "pkg-"
)

// maxWindow is the window of zstd's highest compression level. It bounds the decoder's memory.
const maxWindow = 128 << 20

// visitor receives an entry of a package. header.Name is clean and relative.
type visitor func(header *tar.Header, content io.Reader) error

// walkPackage visits one member of a .conda file, or all of a .tar.bz2 file.
func walkPackage(ctx context.Context, p Package, member string, visit visitor) error {
	switch {
	case strings.HasSuffix(p.Name, ".conda"):
		return walkConda(ctx, p.Path, member, visit)
	case strings.HasSuffix(p.Name, ".tar.bz2"):
		f, err := os.Open(p.Path)
		if err != nil {
			return err
		}
		defer f.Close()
		return walkTar(ctx, bzip2.NewReader(f), visit)
	}
	return errors.New("unknown package format: expected .conda, .tar.bz2 or .whl")
}

func walkConda(ctx context.Context, file, member string, visit visitor) error {
	archive, err := zip.OpenReader(file)
	if err != nil {
		return err
	}
	defer archive.Close()
	names, err := fs.Glob(archive, member+"*.tar.zst")
	if err != nil || len(names) != 1 {
		return fmt.Errorf("expected one %s*.tar.zst in the package", member)
	}
	compressed, err := archive.Open(names[0])
	if err != nil {
		return err
	}
	defer compressed.Close()
	decoder, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return err
	}
	defer decoder.Close()
	return walkTar(ctx, decoder, visit)
}

func walkTar(ctx context.Context, r io.Reader, visit visitor) error {
	archive := tar.NewReader(cancellableReader{ctx, r})
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if header.Name = path.Clean(header.Name); !fs.ValidPath(header.Name) {
			return fmt.Errorf("path %q is invalid or outside the environment", header.Name)
		}
		if err := visit(header, archive); err != nil {
			return fmt.Errorf("%s: %w", header.Name, err)
		}
	}
}

type cancellableReader struct {
	ctx context.Context
	r   io.Reader
}

func (c cancellableReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
