package sandbox

import "strconv"

// threadVariables tell common libraries how many threads to start. Without them they start one for each core of the machine.
var threadVariables = []string{
	"GRID_CORES", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "BLIS_NUM_THREADS", "NUMEXPR_NUM_THREADS",
	"NUMBA_NUM_THREADS", "POLARS_MAX_THREADS", "RAYON_NUM_THREADS", "JULIA_NUM_THREADS", "LOKY_MAX_CPU_COUNT",
	"PYTHON_CPU_COUNT", "MC_CORES", "GOMAXPROCS",
}

// Variables returns the default environment of a unit that may use so many cores and bytes of memory, as NAME=value.
func Variables(cores int, memory uint64) []string {
	env := append(systemVariables(),
		"TZ=UTC",
		"PYTHONUNBUFFERED=1", // output can be followed live, and survives a timeout
		"PYTHONDONTWRITEBYTECODE=1",
		javaVariable+"="+javaOptions(cores, memory),
	)
	for _, name := range threadVariables {
		env = append(env, name+"="+strconv.Itoa(cores))
	}
	return env
}
