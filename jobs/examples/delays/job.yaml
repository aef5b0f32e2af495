name: delays
command: python fit.py ${file}
packages: [python=3.12, numpy]
inputs: [fit.py]
send_folder: false                    # the scripts read no other file
units: {files: data/*.csv}            # one unit for each airport
combine: {command: python rank.py}    # runs on your machine when all units are done
