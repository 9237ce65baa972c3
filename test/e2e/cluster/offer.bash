# Updates for 18-reboot --upgrade. Needs lab.bash.

# offer HOST PACKAGE VERSION [POSTINST]: adds a package with a configuration file to a repository on the host
offer() {
  on "$1" sh -ec 'mkdir -p /srv/apt/$1/DEBIAN /srv/apt/$1/etc && cd /srv/apt
    printf "Package: $1\nVersion: $2\nArchitecture: all\nMaintainer: lab\nDescription: test\n" >$1/DEBIAN/control
    echo "$2" >$1/etc/$1.conf
    echo /etc/$1.conf >$1/DEBIAN/conffiles
    printf "#!/bin/sh\n${3-}\n" | install /dev/stdin $1/DEBIAN/postinst
    dpkg-deb -b $1 $1-$2.deb
    cat $1/DEBIAN/control >>Packages
    printf "Filename: ./$1-$2.deb\nSize: $(wc -c <$1-$2.deb)\nSHA256: $(sha256sum <$1-$2.deb | head -c 64)\n\n" >>Packages
    echo "deb [trusted=yes] file:/srv/apt ./" >/etc/apt/sources.list.d/test.list' sh "${@:2}"
}
