package environment

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"idlegrid/jobs/tempdir"
)

// downloadWithMicromamba fetches packages that a plain request cannot get. micromamba knows the user's mirrors, logins, proxies and
// certificates. The files are verified like any other download. It returns without an error only if all have been stored.
func (r *resolver) downloadWithMicromamba(ctx context.Context, platform string, wanted []pendingDownload) (err error) {
	if err := os.MkdirAll(r.Cache, 0o750); err != nil {
		return err
	}
	// micromamba also unpacks the packages and records their URLs with the login, so its folder is not kept.
	temp, err := tempdir.New(r.Cache, "download")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, temp.Remove()) }()
	folder := temp.Path
	// Unlike create, install does not add the empty environment to the user's conda env list.
	prefix := filepath.Join(folder, "empty")
	if err := os.MkdirAll(filepath.Join(prefix, "conda-meta"), 0o700); err != nil {
		return err
	}
	arguments := []string{"install", "--json", "--download-only", "--no-deps", "--prefix=" + prefix}
	for _, d := range wanted {
		arguments = append(arguments, d.locked.exactSpec())
	}
	if _, err := r.runMicromamba(ctx, platform, []string{"CONDA_PKGS_DIRS=" + folder}, arguments); err != nil {
		return err
	}
	paths := map[string]string{} // by file name; the layout of the folder depends on micromamba's version
	err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && packageFileName().MatchString(entry.Name()) {
			paths[entry.Name()] = path
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, d := range wanted {
		if err := storeFile(paths[d.Name], d.Package); err != nil {
			return fmt.Errorf("%s: %w", d.Name, err)
		}
	}
	return nil
}

// exactSpec returns the match spec of this very build, which the file name ends with.
func (p lockedPackage) exactSpec() string {
	stem := strings.TrimSuffix(strings.TrimSuffix(p.File, ".conda"), ".tar.bz2")
	return p.Name + "==" + p.Version + "=" + stem[strings.LastIndex(stem, "-")+1:]
}

func storeFile(path string, p Package) error {
	if path == "" {
		return errors.New("the channels offer another file for this build")
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return store(f, p)
}
