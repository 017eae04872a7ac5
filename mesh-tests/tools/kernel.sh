#!/usr/bin/env bash
# kernel.sh: installs QEMU, and prints where a root is that boots in it. The root has Debian's kernel in /boot/vmlinuz.
set -euo pipefail

here=$(dirname "$0")
missing=()
command -v qemu-system-x86_64 >/dev/null || missing+=(qemu-system-x86)
command -v mke2fs >/dev/null || missing+=(e2fsprogs)
"$here/apt.sh" "${missing[@]}"

# The kernel's package is only unpacked: installing it would build an initramfs for this machine's hardware.
# Ours loads the modules that the disk needs, and nothing else.
exec "$here/root-with.sh" kernel "busybox-static iproute2 iw kmod udev wireguard-tools xfsprogs xz-utils" '
  cd /tmp
  package=$(apt-cache depends linux-image-amd64 | sed -n "s/.*Depends: //p" | head -1)
  version=${package#linux-image-}
  apt-get download -q "$package"
  dpkg-deb -x "$package"_*.deb unpacked
  mv unpacked/usr/lib/modules /usr/lib/
  mv "unpacked/boot/vmlinuz-$version" /boot/vmlinuz
  depmod "$version"

  mkdir -p initramfs/dev initramfs/root
  cp /usr/bin/busybox initramfs/
  echo "#!/busybox sh" >initramfs/init
  for module in $(modprobe -S "$version" -a --show-depends virtio_pci virtio_blk virtio_net crc32c_generic ext4 |
    busybox awk "/^insmod/ && !seen[\$2]++ { print \$2 }"); do
    name=$(basename "$module" .xz)
    xz -dc "$module" >"initramfs/$name"
    echo "/busybox insmod /$name" >>initramfs/init
  done
  echo "/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /root
exec /busybox switch_root /root /sbin/init" >>initramfs/init
  chmod +x initramfs/init
  (cd initramfs && find . | busybox cpio -o -H newc) >/boot/initramfs
  rm -r /tmp/*'
