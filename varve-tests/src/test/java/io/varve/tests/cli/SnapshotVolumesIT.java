// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.Shards;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/// `snapshot files` on journals, partition tables, LVM and XFS. Each use of LVM or XFS boots a
/// libguestfs appliance, so only three of those run by default.
@Tag("interop")
@Tag("guest")
@Shards(4)
class SnapshotVolumesIT {
  /// Creates `fs.raw`, where the new content of `/hosts` exists only in the journal.
  private static final String DIRTY_EXT =
      """
      mkdir tree; printf old >tree/hosts; printf flushed >new
      mke2fs -q -t $type -b 4096 -d tree fs.raw 16M
      cp fs.raw later.raw
      printf 'rm hosts\\nwrite new hosts\\n' | debugfs -w later.raw
      blocks=$(cmp -l fs.raw later.raw | awk '{ print int(($1 - 1) / 4096) }' | uniq | grep -vx 0)
      for each in $blocks; do dd if=later.raw bs=4096 skip=$each count=1; done >blocks
      printf 'jo\\njw -b %s blocks\\njc\\n' "$(echo $blocks | tr ' ' ,)" | debugfs -w fs.raw
      """;

  /// Creates `disk.raw` with 4096-byte sectors and a GPT. Partition 3 starts at 1 MiB.
  private static final String GPT_4KN =
      """
      truncate -s 310M disk.raw
      printf 'g\\nn\\n3\\n256\\n\\nw\\n' | fdisk -b 4096 disk.raw
      """;

  private static final String INSERT = "dd if=fs.raw of=disk.raw bs=1M conv=notrunc,sparse seek=";

  @TempDir Path folder;

  private Cli varve;
  private Path out;

  @BeforeEach
  void createPool() throws IOException {
    assumeTrue(
        "true".equals(System.getenv("CI"))
            || ToolRun.of(List.of("bash", "-c", "hash guestfish && ((UID == 0))")).exit() == 0,
        "needs root and guestfish");
    varve = new Cli(folder.resolve("home"), Map.of("LIBGUESTFS_BACKEND_SETTINGS", "force_tcg"));
    varve.ok("pool", "create", "main", folder.resolve("pool").toString());
    out = folder.resolve("out");
  }

  @AfterEach
  void noHelperRemains() {
    assertThat(ProcessHandle.current().descendants().map(each -> each.info().toString()))
        .noneMatch(each -> each.contains("varve-files") || each.contains("guestfish"));
  }

  private void snapshot(String script) throws IOException {
    ToolRun.of(List.of("bash"), folder, "set -e\n" + script).ok();
    snapshot(folder.resolve("disk.raw"), "raw");
  }

  private void snapshot(Path image, String format) {
    varve.ok("disk", "import", "d", image.toString(), "--format", format);
    varve.ok("snapshot", "create", "d@s");
  }

  private void snapshotOf(String fixture) throws IOException {
    Path image = folder.resolve("disk.qcow2");
    try (InputStream in =
        new GZIPInputStream(
            getClass().getResourceAsStream("/guest-disks/" + fixture + ".qcow2.gz"))) {
      Files.copy(in, image);
    }
    snapshot(image, "qcow2");
  }

  private JsonNode copy(String path, String option) {
    return varve.ok("snapshot", "files", "d@s", path, "--to=" + out, "--json", option).json();
  }

  @ParameterizedTest
  @ValueSource(strings = {"ext3", "ext4"})
  void theJournalIsReplayedAndTheSnapshotIsUnchanged(String type) throws IOException {
    snapshot("type=" + type + "\n" + DIRTY_EXT + "mv fs.raw disk.raw");
    assertThat(copy("/hosts", "--partition=1").path("journal").asString()).isEqualTo("replayed");
    assertThat(out).hasContent("flushed");
    Path after = folder.resolve("after.raw");
    varve.ok("disk", "export", "d@s", after.toString(), "--format", "raw");
    assertThat(Files.mismatch(after, folder.resolve("disk.raw"))).isEqualTo(-1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"ssv journal_uuid random", "zap_block -f <8> 0"})
  void anExternalOrDamagedJournalIsReported(String damage) throws IOException {
    snapshot(
        "type=ext4\n" + DIRTY_EXT + "debugfs -w -R '" + damage + "' fs.raw; mv fs.raw disk.raw");
    assertThat(varve.ok("snapshot", "files", "d@s").err()).contains("journal was not replayed");
    JsonNode result = copy("/hosts", "--partition=1");
    assertThat(result.path("journal").asString()).isEqualTo("not-replayed");
    assertThat(result.path("warnings")).hasSize(1);
    assertThat(out).hasContent("old");
  }

  @Test
  void readsALogicalPartition() throws IOException {
    snapshot(
        "type=ext4\n"
            + DIRTY_EXT
            + "truncate -s 32M disk.raw\n"
            + "printf '2048,,5\\n4096,2048\\n8192,\\n' | sfdisk disk.raw\n"
            + INSERT
            + 4);
    assertThat(varve.ok("snapshot", "files", "d@s").err())
        .contains("6 (ext)", "5 (unknown, not supported)");
    copy("/hosts", "--partition=6");
    assertThat(out).hasContent("flushed");
  }

  @Test
  void readsExtOnA4KnDisk() throws IOException {
    snapshot("type=ext4\n" + DIRTY_EXT + GPT_4KN + INSERT + 1);
    copy("/hosts", "--partition=1");
    assertThat(out).hasContent("flushed");
  }

  @Test
  void readsXfsOnA4KnDisk() throws IOException {
    snapshot(
        """
        printf content >file
        printf 'none\\n0 0\\nd--755 0 0\\nhosts ---644 0 0 file\\n$\\n' >proto
        truncate -s 300M fs.raw
        mkfs.xfs -q -s size=4096 -p proto fs.raw
        """
            + GPT_4KN
            + INSERT
            + 1);
    assertThat(varve.ok("snapshot", "files", "d@s", "-H", "-p").out()).isEqualTo("hosts\t7\n");
  }

  @Test
  void replaysXfsOnALogicalVolume() throws IOException {
    snapshotOf("lvm");

    JsonNode result = copy("/etc/link/.", "--volume=vg/root");
    assertThat(out.resolve("hosts")).hasContent("in the XFS log");
    assertThat(Files.readAttributes(out.resolve("hosts"), "unix:mode,uid,gid"))
        .isEqualTo(Map.of("mode", 0100600, "uid", 0, "gid", 0));
    assertThat(out.resolve("sparse")).hasSize(1_000_000);
    assertThat(Files.readSymbolicLink(out.resolve("link"))).hasToString("/etc");
    assertThat(result.path("leftOut").toString()).contains("/pipe");
    assertThat(result.path("volumes").toString()).contains("vg/home", "vg/swap", "not supported");
  }

  @Test
  void replaysExtOnALogicalVolumeAndNamesTheChoices() throws IOException {
    snapshotOf("lvm");
    assertThat(varve.refused(2, "snapshot", "files", "d@s", "--partition=5").err())
        .contains("--volume vg/home", "--volume vg/root", "vg/swap (swap, not supported)");
    copy("/note", "--volume=/dev/vg/home");
    assertThat(out).hasContent("in the ext4 journal");
  }

  @Test
  void aMissingGuestfishIsNamedAndNotNeededForExt() throws IOException {
    snapshotOf("lvm");
    Path bin = Files.createDirectory(folder.resolve("bin"));
    Files.createSymbolicLink(bin.resolve("nbdfuse"), Path.of("/usr/bin/nbdfuse"));
    Cli bare = new Cli(folder.resolve("home"), Map.of("PATH", bin.toString()));
    assertThat(bare.ok("snapshot", "files", "d@s").out()).contains("lost+found/");
    assertThat(bare.run("snapshot", "files", "d@s", "/etc/hosts", "--json").err())
        .contains("no such file", "5 (LVM)", "apt install guestfish");
    assertThat(bare.refused(2, "snapshot", "files", "d@s", "--volume=vg/root").err())
        .contains("apt install guestfish");
  }

  @Test
  void anUnsupportedVolumeIsNamed() throws IOException {
    snapshot("truncate -s 1M disk.raw; mkswap disk.raw");
    assertThat(varve.refused(2, "snapshot", "files", "d@s").err())
        .contains("1 (swap, not supported)");
  }

  @Test
  void findsARootSubvolumeOnLvmAndFollowsItsMounts() throws IOException {
    snapshotOf("btrfs");
    JsonNode result = varve.ok("snapshot", "files", "d@s", "/", "--to=" + out, "--json").json();
    assertThat(result.at("/root/logicalVolume").asString()).isEqualTo("my-vg/root");
    assertThat(out.resolve("etc/hostname")).hasContent("current");
    assertThat(out.resolve("home/note")).hasContent("in another subvolume");
    assertThat(out.resolve("home/nested/note")).hasContent("in a nested subvolume");
    assertThat(out.resolve("srv/note")).hasContent("in the default subvolume");
    assertThat(out.resolve("boot/efi/Long name.txt")).hasContent("on FAT");
  }
}
