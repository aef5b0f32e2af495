# shellcheck shell=bash
gdal_translate -q -a_srs EPSG:4326 -a_ullr 8 51 12 50 text.png map.tif
gdalwarp -q -t_srs EPSG:32632 map.tif utm.tif
gdaladdo -q utm.tif 2
expect 'UTM zone 32N.*Overviews' gdalinfo utm.tif
for format in netCDF JP2OpenJPEG GRIB HDF4Image; do
  gdal_translate -q -of $format map.tif map.$format
  expect "Driver: $format.*Size is 400, 100" gdalinfo map.$format
done
expect 'Short Name: HDF5' gdalinfo --format HDF5
gdaldem hillshade -q utm.tif shade.tif
gdalbuildvrt -q all.vrt shade.tif
expect shade.tif gdalinfo all.vrt
gdal_contour -q -fl 128 map.tif lines.shp
ogr2ogr -t_srs EPSG:3857 lines.gpkg lines.shp
expect 'Feature Count: [1-9].*Pseudo-Mercator' ogrinfo -al -so lines.gpkg
gdal_rasterize -q -burn 7 -ts 40 10 lines.gpkg lines.tif
expect 'Maximum=7' gdalinfo -stats lines.tif
