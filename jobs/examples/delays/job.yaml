name: delays
command: python fit.py ${file}
packages: [python=3.12, numpy]
inputs: [fit.py]
units: {files: data/*.csv}            # one unit for each airport
combine: {command: python rank.py}    # runs on your machine when all units are done
