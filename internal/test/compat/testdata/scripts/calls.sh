# A script fetches the output of a handler. It gets all of it, or fails.
start 1 -handle 'short=seq 40000' -handle 'long=seq 100000' -handle echo=cat -handle broken=false
exits 0 on 1 wait

prints "$(seq 40000)" on 1 call short -member n1 -raw
prints hello on 1 call echo hello -raw
for format in -raw -json ''; do
    exits 1 on 1 call long -member n1 $format
done
exits 1 on 1 call broken
exits 1 on 1 call unknown
