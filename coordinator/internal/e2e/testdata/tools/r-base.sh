# shellcheck shell=bash
printf '%s\n' x,y 1,3 2,5 3,7 >points.csv
cat >fit.R <<'END'
points <- read.csv("points.csv")
cat("slope", coef(lm(y ~ x, points))[2], "\n")
png("fit.png")
plot(points, main = "Fit")
dev.off()
END
expect 'slope 2 ' Rscript fit.R
expect PNG od -An -N4 -tx1z fit.png
R CMD BATCH --no-save fit.R
expect 'slope 2 ' cat fit.Rout
