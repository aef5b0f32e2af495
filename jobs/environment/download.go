package environment

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/notice"
)

const (
	parallelDownloads = 4
	downloadAttempts  = 3
	maxRedirects      = 10
	retryDelay        = 250 * time.Millisecond
	stallTimeout      = time.Minute // without receiving a byte
)

// pendingDownload is a package that is not in the cache.
type pendingDownload struct {
	Package
	locked lockedPackage
}

// fetchAll downloads the packages that are missing from the cache or were changed there.
func (r *resolver) fetchAll(ctx context.Context, platform string, locked []lockedPackage) ([]Package, error) {
	packages := make([]Package, len(locked))
	var total int64
	for i, p := range locked {
		var err error
		if packages[i], err = p.asPackage(); err != nil {
			return nil, err
		}
		total += p.Size
	}
	if !r.Download {
		return packages, nil
	}
	announce := sync.OnceFunc(func() {
		r.downloaded = true
		r.notify(notice.Progressf("downloading packages (up to %d MiB)", total>>20+1))
	})
	stored := make([]bool, len(packages))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDownloads)
	for i := range packages {
		p := &packages[i]
		p.Path = filepath.Join(r.Cache, "downloads", p.Blob.Digest.String()[:16], p.Name)
		group.Go(func() error {
			markUsed(*p)
			if !isCached(*p) {
				announce()
				if err := r.downloadWithRetries(groupCtx, locked[i].URL, *p); err != nil {
					return fmt.Errorf("download %s: %w", redact(locked[i].URL), err)
				}
			}
			stored[i] = true
			return nil
		})
	}
	err := group.Wait()
	if err == nil || ctx.Err() != nil {
		return packages, err
	}
	var pending []pendingDownload
	for i, p := range packages {
		if !stored[i] {
			pending = append(pending, pendingDownload{p, locked[i]})
		}
	}
	return packages, r.recoverDownloads(ctx, platform, pending, err)
}

// recoverDownloads hands the pending downloads to micromamba after one of them has failed with cause.
func (r *resolver) recoverDownloads(ctx context.Context, platform string, pending []pendingDownload, cause error) error {
	r.notify(notice.Progressf("downloading through micromamba, with its settings for mirrors, logins and proxies"))
	err := r.downloadWithMicromamba(ctx, platform, pending)
	if err == nil || ctx.Err() != nil {
		return err
	}
	failure := jobs.Errorf(jobs.KindOf(cause), "%w; through micromamba: %w", cause, err)
	// Without a usable micromamba, the server's first answer is all that is known.
	unusable := jobs.KindOf(err) == jobs.NotFound || jobs.KindOf(err) == jobs.Unsupported
	if jobs.KindOf(err) == jobs.Denied || unusable && jobs.KindOf(cause) == jobs.Denied {
		return jobs.WithHint(failure, loginHint)
	}
	return jobs.WithHint(failure,
		"check the network and HTTPS_PROXY; if the channel no longer has this file, delete the lock file and %s", filepath.Join(r.Cache, "solutions"))
}

func (r *resolver) downloadWithRetries(ctx context.Context, address string, p Package) error {
	for attempt := 1; ; attempt++ {
		err := download(ctx, r.withCredentials(address), p)
		if err == nil || attempt == downloadAttempts || jobs.KindOf(err) != jobs.Unavailable {
			return err
		}
		if !await.Sleep(ctx, time.Duration(attempt)*retryDelay) {
			return context.Cause(ctx)
		}
	}
}

// download stores the package at p.Path. Errors that are worth retrying have the kind jobs.Unavailable.
func download(ctx context.Context, address string, p Package) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("no data received for %v", stallTimeout)) })
	defer stall.Stop()
	body, err := openURL(ctx, address)
	if err != nil {
		return err
	}
	defer body.Close()
	return store(watchedBody{body, stall}, p)
}

// store writes content to p.Path if it has the locked size and digest.
func store(content io.Reader, p Package) error {
	err := writeAtomically(p.Path, func(w io.Writer) error {
		got, err := hashAll(io.TeeReader(io.LimitReader(content, p.Blob.Size+1), w))
		if err == nil && got != p.Blob {
			return jobs.Errorf(jobs.Corrupt, "the file does not match its locked size and SHA-256")
		}
		return err
	})
	if err == nil {
		markVerified(p.Path)
	}
	return err
}

// watchedBody restarts the stall timer after every read.
type watchedBody struct {
	body  io.Reader
	stall *time.Timer
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.stall.Reset(stallTimeout)
	if err != nil && !errors.Is(err, io.EOF) {
		err = jobs.Errorf(jobs.Unavailable, "%w", err)
	}
	return n, err
}

// downloadClient sends no Referer after a redirect, because that would give the token in a mirror's URL to the next server.
var downloadClient = &http.Client{CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
	next.Header.Del("Referer")
	if len(earlier) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}}

func openURL(ctx context.Context, address string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "%s", redact(err.Error()))
	}
	if request.URL.Scheme == "file" {
		return os.Open(localPath(request.URL))
	}
	response, err := downloadClient.Do(request)
	if err != nil {
		return nil, jobs.Errorf(jobs.Unavailable, "%s", redact(err.Error()))
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	kind := jobs.NotFound
	switch status := response.StatusCode; {
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		kind = jobs.Unavailable
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		kind = jobs.Denied
	}
	return nil, jobs.Errorf(kind, "the server responded with %s", response.Status)
}

// localPath converts a file URL, including file:///C:/folder and file://server/share on Windows.
func localPath(u *url.URL) string {
	switch {
	case runtime.GOOS != "windows":
		return u.Path
	case u.Host != "":
		return filepath.FromSlash("//" + u.Host + u.Path)
	}
	return filepath.FromSlash(strings.TrimPrefix(u.Path, "/"))
}

func hashFile(path string) (jobs.Blob, error) {
	f, err := os.Open(path)
	if err != nil {
		return jobs.Blob{}, err
	}
	defer f.Close()
	return hashAll(f)
}

func hashAll(r io.Reader) (jobs.Blob, error) {
	hash := sha256.New()
	size, err := io.Copy(hash, r)
	return jobs.Blob{Digest: jobs.Digest(hash.Sum(nil)), Size: size}, err
}
