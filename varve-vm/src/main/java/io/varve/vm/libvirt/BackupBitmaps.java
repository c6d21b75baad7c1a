// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmStorage;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.vm.qmp.DirtyBitmaps;
import io.varve.vm.qmp.SharedMonitor;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The dirty bitmaps of one owner, in the memory of a running QEMU (ADR 77).
///
/// Each reading adds a bitmap with a unique name before its instant, and copies the previous one
/// after it, so no write falls between the two. The previous one records until the next reading,
/// which keeps its token valid if this reading fails.
final class BackupBitmaps {
  /// The suffixes of an image's top node. libvirt may omit the format node of a raw image.
  private static final List<String> TOP_NODES = List.of("format", "slice-sto", "storage");

  /// @param nodes the block node of each tracked disk, by device
  /// @param base the bitmap that has all changes since the last reading, or null
  /// @param reason why there is no `base`, although one was requested
  record Plan(
      Map<String, String> nodes,
      @Nullable String base,
      @Nullable String token,
      @Nullable String reason) {

    static final Plan NONE = new Plan(Map.of(), null, null, null);

    static Plan without(String reason) {
      return new Plan(Map.of(), null, null, reason);
    }
  }

  /// What a bitmap is complete for.
  ///
  /// @param process identifies the QEMU process
  /// @param images see [BackupBitmaps#images]
  /// @param snapshots identifies libvirt's internal snapshots
  private record Token(String bitmap, String process, String images, String snapshots) {

    static @Nullable Token parse(String text) {
      String[] words = text.split(" ", -1);
      return words.length == 4 ? new Token(words[0], words[1], words[2], words[3]) : null;
    }

    String text() {
      return String.join(" ", bitmap, process, images, snapshots);
    }
  }

  private final Domain domain;
  private final DomainStorage.Caller caller;
  private final UUID owner;
  private final DirtyBitmaps qemu;

  BackupBitmaps(Domain domain, DomainStorage.Caller caller, UUID owner) {
    this.domain = domain;
    this.caller = caller;
    this.owner = owner;
    this.qemu =
        new DirtyBitmaps(
            new SharedMonitor(
                command -> caller.answer(() -> domain.calls().backup().monitor(command))));
  }

  /// Begins the names of the owner's bitmaps, exports and scratch files.
  static String prefix(UUID owner) {
    return "varve-" + owner + "-";
  }

  /// Decides whether the last bitmap can be trusted, removes all others, and adds the next one. A
  /// bitmap is complete only while one QEMU process has had the same images open.
  ///
  /// @param process identifies that process
  /// @param sizes of the disks to read, by device
  Plan prepare(Definition live, String process, Map<String, Long> sizes, @Nullable String since)
      throws VmException {
    if (live.disks().stream()
        .noneMatch(disk -> disk.writable() && sizes.containsKey(disk.device()))) {
      return Plan.NONE;
    }
    List<DirtyBitmaps.Node> all = qemu.nodes();
    Map<String, DirtyBitmaps.Node> tracked = new LinkedHashMap<>();
    for (DefinedDisk disk : live.disks()) {
      Long size = sizes.get(disk.device());
      if (size != null && disk.writable()) {
        DirtyBitmaps.Node node = topNode(disk, all);
        if (node == null || node.size() != size) {
          return Plan.without("QEMU has no known block node for " + disk.device());
        }
        tracked.put(disk.device(), node);
      }
    }
    Token next =
        new Token(
            prefix(owner) + UUID.randomUUID(), process, images(live, sizes), internalSnapshots());
    Token last = since == null ? null : Token.parse(since);
    String reason =
        last != null
            ? distrust(last, next, tracked.values())
            : since == null
                ? "no bitmap covers the time since the last read"
                : "the VM has been off";
    String base = last == null || reason != null ? null : last.bitmap;
    remove(all, base);
    Map<String, String> nodes = new LinkedHashMap<>();
    for (Map.Entry<String, DirtyBitmaps.Node> each : tracked.entrySet()) {
      qemu.add(each.getValue().name(), next.bitmap, true);
      nodes.put(each.getKey(), each.getValue().name());
    }
    return new Plan(nodes, base, next.text(), reason);
  }

  /// Why the bitmap of the last reading may lack a change; null if it has them all.
  private static @Nullable String distrust(
      Token last, Token now, Collection<DirtyBitmaps.Node> nodes) {
    if (!last.process.equals(now.process)) {
      return "the VM was restarted or reverted";
    }
    if (!last.images.equals(now.images)) {
      return "a disk was added, resized or given another image";
    }
    DirtyBitmaps.Bitmap complete = new DirtyBitmaps.Bitmap(last.bitmap, true, false);
    if (!nodes.stream().allMatch(node -> node.bitmaps().contains(complete))) {
      return "the bitmap of the last read is missing or disabled";
    }
    return last.snapshots.equals(now.snapshots) ? null : "the VM's internal snapshots have changed";
  }

  private static DirtyBitmaps.@Nullable Node topNode(
      DefinedDisk disk, List<DirtyBitmaps.Node> nodes) {
    String stem = "libvirt-" + index(disk) + "-";
    return TOP_NODES.stream()
        .flatMap(suffix -> nodes.stream().filter(node -> node.name().equals(stem + suffix)))
        .findFirst()
        .orElse(null);
  }

  /// libvirt gives a source a new index whenever QEMU opens it.
  private static String index(DefinedDisk disk) {
    return Xml.child(disk.element(), "source")
        .map(source -> source.getAttribute("index"))
        .orElse("");
  }

  /// Identifies the open images of these disks, with their sizes.
  static String images(Definition live, Map<String, Long> sizes) {
    return digest(
        sizes
            + " "
            + live.disks().stream()
                .filter(disk -> sizes.containsKey(disk.device()))
                .map(BackupBitmaps::index)
                .toList());
  }

  private String internalSnapshots() throws VmException {
    return digest(
        new DomainStorage(domain, caller)
            .snapshots().stream()
                .filter(each -> each.disks().stream().anyMatch(VmStorage.Member::internal))
                .map(VmStorage.Snapshot::name)
                .sorted()
                .toList()
                .toString());
  }

  private static String digest(String text) {
    return UUID.nameUUIDFromBytes(text.getBytes(StandardCharsets.UTF_8)).toString();
  }

  /// Replaces the running job's export of a disk with one that also has its changes.
  ///
  /// A second export would corrupt the heap of a QEMU before 8.1 now and then: when the job ends,
  /// the removal of one export drains the other, whose client then runs in the main thread and in
  /// the disk's I/O thread.
  ///
  /// @return the NBD context that has the changes
  String exportChanges(Plan plan, String device, String export) throws VmException {
    qemu.copy(
        Objects.requireNonNull(plan.nodes.get(device)), Objects.requireNonNull(plan.base), export);
    qemu.replaceExport(caller.answer(() -> scratchNode(device)), export);
    return "qemu:dirty-bitmap:" + export;
  }

  private String scratchNode(String device) throws LibvirtException, VmException {
    String job = domain.calls().backup().job().orElse("<domainbackup/>");
    return Xml.descendants(Xml.parse(job).getDocumentElement(), "disks", "disk").stream()
        .filter(disk -> disk.getAttribute("name").equals(device))
        .map(disk -> "libvirt-" + disk.getAttribute("index") + "-format")
        .findFirst()
        .orElseThrow(() -> BackupJob.ended(domain));
  }

  /// Removes all of the owner's bitmaps. It must have no job.
  void removeAll() throws VmException {
    remove(qemu.nodes(), null);
  }

  private void remove(List<DirtyBitmaps.Node> nodes, @Nullable String kept) throws VmException {
    boolean legacy = false;
    for (DirtyBitmaps.Node node : nodes) {
      for (DirtyBitmaps.Bitmap bitmap : node.bitmaps()) {
        if (bitmap.name().startsWith(prefix(owner)) && !bitmap.name().equals(kept)) {
          if (bitmap.persistent()) {
            legacy = true;
          } else {
            qemu.remove(node.name(), bitmap.name());
          }
        }
      }
    }
    if (legacy) {
      // Only libvirt can reopen a backing file for writing.
      caller.answer(() -> {
        new LegacyBitmaps(domain, owner).remove();
        return true;
      });
    }
  }
}
