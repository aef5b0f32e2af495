# shellcheck shell=bash
printf '%s\n' '#include "oplsaa.ff/forcefield.itp"' '#include "oplsaa.ff/spc.itp"' '[ system ]' water '[ molecules ]' >topol.top
printf '%s\n' 'integrator = steep' 'nsteps = 20' 'coulombtype = PME' >grompp.mdp
expect 'solvent molecules: +[1-9]' gmx solvate -cs spc216.gro -box 2.5 -o conf.gro -p topol.top
expect 'Water residues' gmx grompp -o water.tpr
expect 'Potential Energy += -[1-9]' gmx mdrun -deffnm water
