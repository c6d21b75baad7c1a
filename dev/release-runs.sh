# SPDX-License-Identifier: Apache-2.0
# The runs of dev/release-check, as: entry NAME SUBJECT COMMAND... Each one prepares what it needs.

# campaign MODULE N [OPTION...] TEST...: runs tests with N iterations, against a build of the checkout.
# It fails if none ran, or if one skipped itself and MAY_SKIP is not set.
campaign() {
  dev/install-test-tools --all
  VARVE_BUILD_ONLY=yes ./varve
  local output=$RELEASE_DIR/campaign.out
  dev/quick "$1" "-Dvarve.iterations=$2" "${@:3}" | tee "$output"
  grep -Eq '^\[ +[1-9][0-9]* tests successful' "$output"
  [ -n "${MAY_SKIP:-}" ] || [ "$(grep -Ec '^\[ +0 (containers|tests) aborted' "$output")" = 2 ]
}

# with_pages COMMAND...: builds the console and the manual first, which the package includes.
with_pages() {
  dev/install-test-tools --all
  dev/build-console
  dev/build-manual
  "$@"
}

checks() {
  ./varve test SourceRulesTest
  dev/format --check --all
  dev/lint --all
}

s3_server() {
  case $1 in
    radosgw*) command -v radosgw || apt-get install -y -q --no-install-recommends radosgw ;;
    minio)
      PATH=$RELEASE_DIR/old-minio/bin:$PATH
      micromamba create -y -q -p "$RELEASE_DIR/old-minio" -c conda-forge 'minio-server=2024.02.*' ;;
    seaweedfs)
      PATH=$PATH:$RELEASE_DIR/seaweedfs/bin
      command -v weed || micromamba create -y -q -p "$RELEASE_DIR/seaweedfs" -c conda-forge seaweedfs ;;
  esac
  # Some tests need MinIO's quotas, or a connection without TLS.
  MAY_SKIP=yes campaign ops 1 "-Dvarve.s3=$1" S3BackupIT S3ProviderIT RepositoryDamageModelTest
}

# A random sequence skips itself if QEMU's own result is no reference: it varies, hangs or is corrupt.
image_parity() {
  MAY_SKIP=yes campaign img 100 ParityTest RandomParityTest DamagedImageTest
}

upgrade_from() {
  local previous=$RELEASE_DIR/$1
  [ -d "$previous" ] || git clone -q --no-checkout . "$previous"
  git -C "$previous" checkout -q "$1"
  VARVE_BUILD_ONLY=yes "$previous/varve"
  campaign tests 1 "-Dvarve.previous=$previous/varve-dist/target/varve" ClusterUpgradeIT
}

newer_libvirt() {
  dev/install-test-tools --all
  dev/with-libvirt-backports /usr/sbin/libvirtd --version | grep ' 11\.'
  CLASSES=$1 dev/with-libvirt-backports
}

full_guest() {
  dev/install-test-tools --all
  apt-get install -y -q --no-install-recommends mmdebstrap lvm2 guestfs-tools dnsmasq-base
  "$@"
}

minimal_root() {
  command -v mmdebstrap || apt-get install -y -q --no-install-recommends mmdebstrap
  dev/test-minimal-root
}

readme_jobs() {
  command -v mmdebstrap || apt-get install -y -q --no-install-recommends mmdebstrap
  dev/install-test-tools --all
  dev/with-debian "$1" dev/readme-jobs
}

arm64() {
  dev/install-test-tools --all
  command -v mmdebstrap || apt-get install -y -q --no-install-recommends mmdebstrap
  dev/test-arm64
}

# The image is built for each run, so that it has Debian's current packages.
stock_host() {
  STOCK_HOST=$(mktemp -d)
  export STOCK_HOST
  trap 'dev/hosts/stock-host down --crash || true; rm -rf --one-file-system "$STOCK_HOST"' EXIT
  dev/package --fast --out "$STOCK_HOST/package"
  SUITE=$1 dev/hosts/stock-host build "$STOCK_HOST"
  if ! dev/hosts/stock-run "$STOCK_HOST"/package/varve_*.deb; then
    timeout 120 dev/hosts/stock-host run journalctl -b -n 300 --no-pager
    return 1
  fi
}

entry minimal-root "the README's two commands in a minimal Debian" minimal_root
entry suite-checks 'the formatter and the linters, on all files' checks
entry suite-basic 'the basic tier, with all variations' ./varve test -Dvarve.effort=9
entry suite-libvirt 'the tests with libvirt' ./varve test -Dvarve.effort=9 --tags libvirt
entry suite-other 'the other Java tests of the full tier' ./varve test -Dvarve.effort=9 --tags '(guest | cluster | package | slow) & !libvirt'
entry suite-browser 'the console and the Cockpit page' with_pages dev/test-console
entry libvirt-11-a 'the libvirt tests from A to K against libvirt 11' newer_libvirt '^[A-K]'
entry libvirt-11-b 'the remaining ones' newer_libvirt '^[^A-K]'
entry versions-bookworm "the README's jobs and self-test with Debian 12's own QEMU" readme_jobs bookworm
entry versions-testing 'the same with the libvirt and QEMU of Debian testing' readme_jobs testing
entry debian-12 'the package on a default Debian 12 host with AppArmor' stock_host bookworm
entry debian-13 'the same on Debian 13' stock_host trixie
entry full-guest 'the README with a full Debian guest, through UEFI and with a TPM' full_guest dev/full-guest/follow-readme
entry full-guest-11 'the same with libvirt 11' full_guest dev/with-libvirt-backports dev/full-guest/follow-readme
entry full-guest-clones 'clones of the full guest with cloud-init and with virt-sysprep' full_guest dev/full-guest/clone-template
entry full-guest-life 'resets of clones of the full guest, and 200 throwaway clones' full_guest dev/full-guest/clone-life
entry full-guest-resume 'clones that resume from the memory of the full guest' full_guest dev/full-guest/clone-resume
entry full-guest-resume-11 'the same with libvirt 11' full_guest dev/with-libvirt-backports dev/full-guest/clone-resume
entry full-guest-netplan 'clones of a full guest whose netplan file names its MAC address' full_guest dev/full-guest/clone-netplan
entry package 'the guide, with the installed package under systemd' with_pages campaign tests 1 PackageGuideIT
entry arm64 'a snapshot and a merge with an arm64 Java under qemu-aarch64' arm64
entry libraries 'a project outside the checkout that uses the libraries' dev/test-libraries

entry image-parity "random and damaged images, compared with QEMU's tools" image_parity
entry recovery 'every variant of recovery from a crash or from outdated metadata' campaign engine 1 BooksOfAMomentIT VmAfterKillIT
entry live-snapshots '200 snapshots under writing guests' campaign tests 1 LiveVmIT LibvirtPoolIT
entry live-kills 'kills of Varve, QEMU and libvirtd under writing guests' campaign tests 1 LiveKillIT
entry group-snapshots '100 group snapshots of two guests, with kills' campaign tests 1 -Dvarve.effort=25 GroupSnapshotIT
entry uptime 'a guest through 1,000 hourly runs of upkeep' campaign tests 1000 UptimeIT
entry overview 'the overview of 100 running VMs' campaign tests 100 VmOverviewTest

entry served-soak 'served disks through kills, stalls, power cuts and a full file system' campaign server 10 ServedSoakIT
entry served-guest 'a guest on a served disk through 200 snapshots' campaign server 200 ServedGuestIT#aGuestNoticesNothing
entry redo-log 'the replay of a redo log after a kill at every write' campaign tests 300 RedoCrashTest
entry vhost-guest 'a vhost-user guest through 200 snapshots, server kills and a migration' campaign server 200 VhostGuestIT
entry vhost-input 'damaged vhost-user rings and messages' campaign vhost 1000 RingFuzzTest MessageFuzzTest

entry scrub-model 'checksums through random operations and killed jobs' campaign engine 100 ScrubModelTest
entry replica-model 'random histories of a source and its replica' campaign engine 100 ReplicationModelTest VmReplicationModelTest
entry mirrors '100 pulls among the changes of other tools, and kills' campaign tests 1 -Dvarve.pulls=100 MirrorModelIT
entry direct '100 direct backups among the changes of other tools, and kills' campaign tests 1 -Dvarve.backups=100 DirectModelIT
entry direct-nights 'the reference host through 30 nights of direct backups' ./varve test -Dvarve.direct=true -Dvarve.nights=30 -Dvarve.loss=WHOLE_HOST ReferenceHostIT
entry life-model 'an hour of random replication, damage, restores and failbacks' campaign ops 60 VmLifeModelTest
entry disaster 'a UEFI guest with a TPM that is replicated, lost and restored live' campaign tests 1 DisasterRecoveryIT
entry lost-host 'a host with libvirt 11 and a UEFI guest that is restored on the older libvirt' campaign tests 1 LostHostGuestIT

entry backup-model '20 random histories of a VM with backups' campaign ops 20 BackupLifeModelTest RepositoryDamageModelTest
entry s3-minio 'backups on MinIO over TLS' s3_server minio-tls
entry s3-old-minio 'backups on MinIO of February 2024' s3_server minio
entry s3-seaweedfs 'backups on SeaweedFS' s3_server seaweedfs
entry s3-ceph 'backups on the RADOS Gateway over TLS' s3_server radosgw-tls

entry stale-writer 'operations that lose their lock at every step' campaign engine 1 StaleWriterTest
entry shared-pool 'processes that share a pool and are killed' campaign tests 20 SharedPoolIT SharedImagesIT
entry migration 'migrations of writing guests between two libvirt daemons' campaign server 2 LibvirtMigrationIT
entry cluster-ceph 'an hour of faults in a cluster on CephFS, under a guest' campaign tests 60 ClusterCampaignIT
entry cluster-gluster 'the same on GlusterFS' campaign tests 60 -Dvarve.store=gluster ClusterCampaignIT
entry cluster-changes 'a rebuilt etcd, a replaced host, and a power cut of all hosts' campaign tests 1 ClusterChangesIT ClusterOutagesIT
entry cluster-vhost 'a vhost-user guest through migrations and takeovers' campaign tests 1 VhostTakeoverIT
entry cluster-upgrade 'a rolling upgrade from the previous release, under a guest' upgrade_from e44803bd
entry cluster-upgrade-older 'the same from the release before it' upgrade_from 92c1acf4
entry cluster-upgrade-oldest 'the same from the first release with clusters' upgrade_from 6df9827d
entry nfs-cluster-hosts 'merges, migration and takeover on NFS' campaign tests 1 -Dvarve.store=nfs NfsClusterIT
entry nfs-cluster-outages 'failures of the NFS server under guests' campaign tests 1 -Dvarve.store=nfs NfsOutagesIT
entry nfs-stale-host 'operations that resume after their NFS lease has ended' campaign tests 1 -Dvarve.store=nfs StaleNfsHostIT

entry mutation 'mutants of the code that decides about data or access' dev/mutate
fuzz_targets=$(dev/fuzz --list)
for target in ${fuzz_targets:?dev/fuzz lists no target}; do
  entry "fuzz-$target" 'ten minutes of generated input' dev/fuzz "$target"
done
