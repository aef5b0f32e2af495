package pypi

import (
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
)

// condaNames lists well-known projects that conda-forge names differently. It often uses the PyPI name for something else,
// such as the C library that the project wraps.
var condaNames = map[string]string{
	"blosc": "python-blosc", "blosc2": "python-blosc2", "brotli": "brotli-python", "build": "python-build", "cdo": "python-cdo",
	"clang": "python-clang", "confluent-kafka": "python-confluent-kafka", "docker": "docker-py", "duckdb": "python-duckdb",
	"eccodes": "python-eccodes", "fastjsonschema": "python-fastjsonschema", "flatbuffers": "python-flatbuffers",
	"gmsh": "python-gmsh", "graphviz": "python-graphviz", "h3": "h3-py", "igraph": "python-igraph", "installer": "python-installer",
	"isal": "python-isal", "kaleido": "python-kaleido", "kubernetes": "python-kubernetes", "libarchive-c": "python-libarchive-c",
	"lmdb": "python-lmdb", "msgpack": "msgpack-python", "mujoco": "mujoco-python", "neo4j": "neo4j-python-driver",
	"opencv-contrib-python": "opencv", "opencv-contrib-python-headless": "opencv", "opencv-python": "opencv",
	"opencv-python-headless": "opencv", "ortools": "ortools-python", "psycopg-binary": "psycopg-c", "psycopg2-binary": "psycopg2",
	"pyqt5": "pyqt", "rdkit-pypi": "rdkit", "redis": "redis-py", "ruamel-yaml": "ruamel.yaml", "soundfile": "pysoundfile",
	"symengine": "python-symengine", "tables": "pytables", "tiledb": "tiledb-py", "torch": "pytorch", "tzdata": "python-tzdata",
	"wget": "python-wget", "xxhash": "python-xxhash", "zlib-ng": "python-zlib-ng", "zstd": "python-zstd",
}

// CondaNames returns the names that the project may have on conda-forge, the most likely one first. Unlike pip, conda tells
// hyphens, underscores and dots apart.
func (r Requirement) CondaNames() []string {
	if name, ok := condaNames[r.Project]; ok {
		return []string{name}
	}
	names := []string{strings.ToLower(r.name)}
	for _, separator := range []string{"-", "_", "."} {
		if name := strings.ReplaceAll(r.Project, "-", separator); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

var (
	windowsOnly = lazy.Regexp(`^(pywin32|pypiwin32|pywinpty|win32-setctime|win-inet-pton|wincertstore|pyreadline3?|windows-curses)$`)
	macOnly     = lazy.Regexp(`^(appnope|pyobjc(-.*)?)$`)
	// wheelsOnly matches the libraries that the wheels of PyTorch, TensorFlow and Qt depend on, and an entry that Ubuntu's pip invents.
	wheelsOnly = lazy.Regexp(`^(nvidia-.*-cu\d+|tensorflow-intel|tensorflow-io-gcs-filesystem|pyqt5-qt5|pkg-resources)$`)
)

// IsForeign reports whether pip freeze lists the project only because of the machine that it ran on, so that a conda
// environment for the platform has no use for it.
func (r Requirement) IsForeign(platform string) bool {
	return windowsOnly().MatchString(r.Project) && !strings.HasPrefix(platform, "win-") ||
		macOnly().MatchString(r.Project) && !strings.HasPrefix(platform, "osx-") || wheelsOnly().MatchString(r.Project)
}

// importNames maps modules to the projects that provide them.
var importNames = map[string]string{
	"bio": "biopython", "bs4": "beautifulsoup4", "crypto": "pycryptodome", "cv2": "opencv-python", "dateutil": "python-dateutil",
	"docx": "python-docx", "dotenv": "python-dotenv", "fitz": "pymupdf", "git": "gitpython", "mpl-toolkits": "matplotlib",
	"osgeo": "gdal", "pil": "pillow", "pptx": "python-pptx", "pylab": "matplotlib", "serial": "pyserial", "skimage": "scikit-image",
	"sklearn": "scikit-learn", "umap": "umap-learn", "yaml": "pyyaml", "zmq": "pyzmq",
}

// standardModules lists the modules of Python's standard library that people often mistake for packages.
var standardModules = strings.Fields(`argparse asyncio collections copy csv datetime functools glob gzip hashlib io itertools json
	logging math multiprocessing os pathlib pickle random re shutil sqlite3 statistics string subprocess sys threading time tkinter
	typing unittest urllib warnings zipfile`)

// NameHint explains a well-known mistake in the name of a package that was not found, or returns "". forConda says whether
// the name was given as that of a conda package.
func NameHint(name string, forConda bool) string {
	project := Normalize(name)
	if slices.Contains(standardModules, project) {
		return name + " is part of Python: remove it from the list"
	}
	provider, isModule := importNames[project]
	if isModule {
		project = provider
	}
	renamed, isRenamed := condaNames[project]
	switch {
	case forConda && isRenamed:
		return "write " + renamed + " instead of " + name + ": that is its name on conda-forge"
	case isModule:
		return "write " + project + " instead of " + name + ", which is only the name to import"
	}
	return ""
}
