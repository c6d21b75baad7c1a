# SPDX-License-Identifier: Apache-2.0
# dev/package supplies the finished file tree, and the maintainer scripts of the .deb as sources.

# The start-up caches are valid only while the jars and the runtime keep their bytes and times.
%global __os_install_post %{nil}
%global __arch_install_post %{nil}
%global clamp_mtime_to_source_date_epoch 0
%undefine build_mtime_policy
%global debug_package %{nil}
%global _build_id_links none
%global _build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm

Name: varve
Version: %{varve_version}
Release: 1
Summary: Snapshots and clones of virtual machine disks
License: Apache-2.0
# The bundled runtime must not provide its libraries to other packages.
AutoReqProv: no
Requires: bash, coreutils, glibc >= 2.17, (libcrypto.so.3()(64bit) or libcrypto.so.4()(64bit))
# The watchdog of a direct backup runs virsh, and the scripts label the hook with semanage.
Requires: (libvirt-client >= 9.0 if libvirt-daemon-driver-qemu)
Requires: (policycoreutils-python-utils if selinux-policy)
Recommends: e2fsprogs, fuse3, guestfs-tools, libguestfs, libguestfs-xfs, libnbd, libvirt-client, libvirt-libs, nbdfuse, ntfs-3g, openssh-clients, restic
Suggests: cockpit, etcd, libvirt-daemon-kvm, qemu-img

%description
Varve takes, reverts, merges, clones and replicates snapshots of virtual
machine disks. The disks are standard qcow2 files that QEMU opens without
Varve. The package includes its own Java runtime. The licences of the bundled
software are listed in /usr/share/doc/varve/copyright.

%install
mkdir -p "%{buildroot}"
cp -RPpl "%{varve_tree}"/. "%{buildroot}"

%posttrans
# Runs last, when the jars of a replaced version are gone.
set -- configure upgrade
%include %{_sourcedir}/postinst

%preun
[ "$1" = 0 ] || exit 0
set -- remove
%include %{_sourcedir}/prerm

%postun
[ "$1" = 0 ] || exit 0
set -- purge
%include %{_sourcedir}/postrm

%files
%defattr(-,root,root,-)
%config(noreplace) /etc/apparmor.d/abstractions/libvirt-qemu.d/varve
%config(noreplace) /etc/libvirt/hooks/qemu.d/varve
/usr/bin/varve
/usr/lib/systemd/system/*
/usr/lib/varve
/usr/share/bash-completion/completions/varve
/usr/share/cockpit/varve*
/usr/share/doc/varve
/usr/share/fish/vendor_completions.d/varve.fish
/usr/share/man/man1/*
/usr/share/varve
/usr/share/zsh/site-functions/_varve
