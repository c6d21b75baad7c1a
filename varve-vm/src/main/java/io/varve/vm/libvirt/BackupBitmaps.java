// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.libvirt.LibvirtBackup;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// The dirty bitmaps of one owner. Two names alternate, so they can be removed without any record.
///
/// libvirt refuses to undefine a domain that has checkpoints, so their records exist only during a
/// request.
record BackupBitmaps(Domain domain, UUID owner) {
  /// Older versions revert an internal snapshot within the same QEMU, which a bitmap misses.
  private static final long RESTARTS_ON_REVERT = 8_000_000;

  /// @param base the bitmap that has all changes since the last reading, or null
  /// @param next the bitmap to start, or null
  /// @param reason why there is no `base`, although one was requested
  record Plan(
      @Nullable String base,
      @Nullable String next,
      @Nullable String token,
      @Nullable String reason) {
    static final Plan NONE = new Plan(null, null, null, null);

    static Plan without(String reason) {
      return new Plan(null, null, null, reason);
    }
  }

  static boolean supports(DefinedDisk disk) {
    return disk.writable() && DomainStorage.format(disk).equals("qcow2");
  }

  String prefix() {
    return "varve-" + owner + "-";
  }

  List<String> names() {
    return List.of(prefix() + 0, prefix() + 1);
  }

  /// Decides whether the last bitmap can be trusted, and removes all others. A bitmap is complete
  /// only while one QEMU process has had the same images open.
  ///
  /// @param process identifies that process
  /// @param lastJob the last job that has started a bitmap in that process, or null
  /// @param job the job that is about to begin
  /// @param sizes of the disks to read, by device
  Plan prepare(
      Definition live,
      String process,
      @Nullable String lastJob,
      String job,
      Map<String, Long> sizes,
      @Nullable String since,
      boolean internalSnapshots)
      throws LibvirtException {
    List<String> tracked = tracked(live, sizes.keySet());
    if (tracked.isEmpty()) {
      return Plan.NONE;
    }
    if (internalSnapshots || domain.connection().libraryVersion() < RESTARTS_ON_REVERT) {
      remove(names());
      return Plan.without(
          internalSnapshots
              ? "the VM has internal snapshots, whose revert a bitmap can break"
              : "bitmaps need libvirt 8.0");
    }
    String images = images(live, sizes);
    List<String> last = since == null ? List.of() : List.of(since.split(" ", -1));
    boolean known = last.size() == 4 && names().contains(last.getFirst());
    int used = known ? names().indexOf(last.getFirst()) : 1;
    String base = names().get(used);
    String next = names().get(1 - used);
    remove(List.of(next));
    String reason = null;
    if (!known) {
      reason =
          since == null
              ? "no bitmap covers the time since the last snapshot"
              : "the VM has been off";
    } else if (!last.get(1).equals(process)) {
      reason = "the VM was restarted or reverted";
    } else if (!last.get(2).equals(images)) {
      reason = "a disk was added, resized or given another image";
    } else if (!last.get(3).equals(lastJob)) {
      reason = "the last read failed, or the pool was restored to an earlier state";
    } else if (!domain.calls().backup().redefine(xml(base, live, tracked), true)) {
      reason = "a bitmap is missing or inconsistent";
    }
    if (reason != null) {
      remove(List.of(base));
    }
    return new Plan(
        reason == null ? base : null, next, String.join(" ", next, process, images, job), reason);
  }

  /// libvirt gives a source a new index whenever QEMU opens it.
  static String images(Definition live, Map<String, Long> sizes) {
    List<String> indexes =
        live.disks().stream()
            .filter(disk -> sizes.containsKey(disk.device()))
            .flatMap(disk -> Xml.child(disk.element(), "source").stream())
            .map(source -> source.getAttribute("index"))
            .toList();
    return UUID.nameUUIDFromBytes((sizes + " " + indexes).getBytes(StandardCharsets.UTF_8))
        .toString();
  }

  static List<String> tracked(Definition live, Set<String> devices) {
    return live.disks().stream()
        .filter(BackupBitmaps::supports)
        .map(DefinedDisk::device)
        .filter(devices::contains)
        .toList();
  }

  static String xml(String name, Definition live, List<String> devices) {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "domaincheckpoint");
    document.appendChild(root);
    Xml.add(root, "name").setTextContent(name);
    Xml.add(root, "creationTime").setTextContent("1");
    Element disks = Xml.add(root, "disks");
    for (DefinedDisk each : live.disks()) {
      Element disk = Xml.add(disks, "disk");
      disk.setAttribute("name", each.device());
      disk.setAttribute("checkpoint", devices.contains(each.device()) ? "bitmap" : "no");
      if (devices.contains(each.device())) {
        disk.setAttribute("bitmap", name);
      }
    }
    return Xml.text(document);
  }

  /// Deletes libvirt's records, and keeps the bitmaps.
  void forget() throws LibvirtException {
    for (String name : names()) {
      domain.calls().backup().deleteCheckpoint(name, false);
    }
  }

  /// Goes disk by disk, because libvirt removes nothing if one of them lacks the bitmap.
  void remove(List<String> names) throws LibvirtException {
    LibvirtBackup calls = domain.calls().backup();
    Definition live = domain.now();
    for (DefinedDisk disk : live.disks()) {
      for (String name : supports(disk) ? names : List.<String>of()) {
        calls.redefine(xml(name, live, List.of(disk.device())), false);
        try {
          calls.deleteCheckpoint(name, true);
        } catch (LibvirtException e) {
          calls.deleteCheckpoint(name, false);
          // "bitmap 'NAME' not found in backing chain of 'vda'" has no code, and may be translated.
          String message = String.valueOf(e.getMessage());
          if (!message.contains(name) || !message.contains(disk.device())) {
            throw e;
          }
        }
      }
    }
  }
}
