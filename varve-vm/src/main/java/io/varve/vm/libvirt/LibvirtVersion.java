// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;

/// Versions of libvirt, encoded as by `virConnectGetLibVersion`.
final class LibvirtVersion {
  /// The oldest that is tested. The newest feature without a fallback is `UNDEFINE_KEEP_TPM`, of
  /// 8.9. The packages and `docs/support.md` name this version too.
  static final long OLDEST = 9_000_000;

  /// UEFI variables in a qcow2 file.
  static final long QCOW2_VARIABLES = 9_002_000;

  /// A restore opens the save image twice, and reads its header each time.
  static final long REOPENS_SAVE_IMAGE = 11_001_000;

  /// The `model` of a USB disk.
  static final long USB_MODELS = 11_005_000;

  /// UEFI variables in a `<varstore>`.
  static final long VARSTORE = 12_001_000;

  private LibvirtVersion() {}

  /// An older daemon would fail in the middle of an operation.
  static void require(long oldest, long version, String uri) throws VmException {
    if (version < oldest) {
      throw new VmException(
          "libvirt %s at %s is too old: Varve needs %s or later"
              .formatted(dotted(version), uri, dotted(oldest)),
          "Upgrade libvirt, and restart its daemon. Debian 12, Ubuntu 24.04 and RHEL 9.2 have such"
              + " a version.");
    }
  }

  /// Also for a version of QEMU.
  static String dotted(long version) {
    return "%d.%d.%d".formatted(version / 1_000_000, version / 1_000 % 1_000, version % 1_000);
  }
}
