// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import java.util.List;

/// The image lock that an open file holds until it is closed. The locks are QEMU's, so that a
/// running QEMU and Varve exclude each other:
///
/// | mode | used by | holds | does not share | locked bytes |
/// |---|---|---|---|---|
/// | [#FORCE_SHARE] | `-U` of qemu-img, read-only | read | | 100 |
/// | [#SHARED_READER] | a read-only opener, every backing file | read | write, resize | 100 201 203 |
/// | [#FILLER] | a merge that adds data without changing the visible content | read, write unchanged | write, write unchanged, resize | 100 102 201 202 203 |
/// | [#STATE_READER] | Varve only: a reader of this layer's snapshot | read | write, resize, absorb | 100 201 203 204 |
/// | [#ABSORBER] | Varve only: a merge of overlays into this layer | read, write unchanged, absorb | write, write unchanged, resize | 100 102 104 201 202 203 |
/// | [#OPEN_WRITER] | qemu-img and qemu-io on a raw image | read, write | | 100 101 |
/// | [#KEY_CHANGER] | `amend` of a LUKS volume | read, write | read, write | 100 101 200 201 |
/// | [#REMAKER] | a program that overwrites a file with a new raw image | write, resize | resize | 101 103 203 |
/// | [#WRITER] | a VM, any read-write opener | read, write, resize | write, resize | 100 101 103 201 203 |
public enum LockMode {
  /// No locks: for a file that no other process can access, or a file system that has none.
  NONE(List.of(), List.of()),
  /// Reads a file that a writer may be changing; reads may be torn.
  FORCE_SHARE(List.of(Permission.READ), List.of()),
  /// Reads together with other readers, never with a writer.
  SHARED_READER(List.of(Permission.READ), List.of(Permission.WRITE, Permission.RESIZE)),
  /// Modifies a frozen layer without changing what readers of its chain see, or prevents others
  /// from doing so. Compatible with readers, but not with a writer or another filler. The file may
  /// grow, which QEMU does not notice; see [OtherReaders].
  FILLER(
      List.of(Permission.READ, Permission.WRITE_UNCHANGED),
      List.of(Permission.WRITE, Permission.WRITE_UNCHANGED, Permission.RESIZE)),
  /// Like [#SHARED_READER], for a reader that has this layer as the top of its chain. Prevents
  /// overlays from being merged into it.
  STATE_READER(
      List.of(Permission.READ), List.of(Permission.WRITE, Permission.RESIZE, Permission.ABSORB)),
  /// Like [#FILLER], but may copy in the data of an overlay. Readers of that overlay see no change,
  /// but a [#STATE_READER] of this layer would.
  ABSORBER(
      List.of(Permission.READ, Permission.WRITE_UNCHANGED, Permission.ABSORB),
      List.of(Permission.WRITE, Permission.WRITE_UNCHANGED, Permission.RESIZE)),
  /// Writes concurrently with other writers that permit it. A raw image has no metadata to corrupt,
  /// so only guest data is at risk.
  OPEN_WRITER(List.of(Permission.READ, Permission.WRITE), List.of()),
  /// Changes the key slots of a LUKS volume. Excludes all other openers, even [#FORCE_SHARE].
  KEY_CHANGER(
      List.of(Permission.READ, Permission.WRITE), List.of(Permission.READ, Permission.WRITE)),
  /// Writes and resizes the file, and excludes only other openers that resize it.
  REMAKER(List.of(Permission.WRITE, Permission.RESIZE), List.of(Permission.RESIZE)),
  /// Exclusive access, except for [#FORCE_SHARE] readers.
  WRITER(
      List.of(Permission.READ, Permission.WRITE, Permission.RESIZE),
      List.of(Permission.WRITE, Permission.RESIZE));

  private final List<Permission> needed;
  private final List<Permission> unshared;

  LockMode(List<Permission> needed, List<Permission> unshared) {
    this.needed = needed;
    this.unshared = unshared;
  }

  /// True if the holder may change the guest-visible content.
  boolean writes() {
    return needed.contains(Permission.WRITE);
  }

  List<Permission> needed() {
    return needed;
  }

  List<Permission> unshared() {
    return unshared;
  }

  /// The lockable permissions. Each one's number determines its byte offsets.
  enum Permission {
    READ(0, "consistent read", "reading"),
    WRITE(1, "write", "writing"),
    WRITE_UNCHANGED(2, "write unchanged", "filling in"),
    RESIZE(3, "resize", "resizing"),
    /// A Varve extension. QEMU checks only the four permissions above.
    ABSORB(4, "absorb", "merging away");

    private final int number;
    private final String qemuName;
    private final String doing;

    Permission(int number, String qemuName, String doing) {
      this.number = number;
      this.qemuName = qemuName;
      this.doing = doing;
    }

    /// The byte that is locked to hold this permission.
    long hasByte() {
      return 100L + number;
    }

    /// The byte that is locked to deny this permission to others.
    long unsharedByte() {
      return 200L + number;
    }

    /// The name that QEMU's messages give it.
    String qemuName() {
      return qemuName;
    }

    String doing() {
      return doing;
    }
  }
}
