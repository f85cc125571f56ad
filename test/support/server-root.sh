# Enters a copy of the cached root, which is its argument. It prints its process id, and ends with its standard input.
# shellcheck shell=sh
# shellcheck disable=SC2164 # It runs with `sh -e`.
: "${groups?}"
read -r pid _ </proc/self/stat
mount -t tmpfs changes /mnt
cd /mnt
mkdir upper work root
mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root root
cd root
mkdir -p var/lib/docker outer
for folder in run dev var/lib/docker; do mount -t tmpfs -o mode=755 empty $folder; done
cp -a --parents /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/net/tun /dev/fd /dev/std* .
mkdir dev/shm run/lock run/dbus
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
mount -t tmpfs groups sys/fs/cgroup
echo "$groups" | while IFS=: read -r top group; do
  mkdir -p "$group" ".$top"
  [ ! -e "$group/cpuset.effective_cpus" ] || cp "$group/../cpuset.cpus" "$group/../cpuset.mems" "$group"
  echo 1 >"$group/cgroup.procs"
  mount --bind "$group" ".$top"
done
echo '127.0.0.1 localhost' >etc/hosts
: >etc/resolv.conf
pivot_root . outer
umount -l outer
mount --make-rshared /
exec unshare --cgroup tini -- sh -c "echo $pid; exec cat"
