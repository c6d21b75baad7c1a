// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Where a VM's definition keeps its UEFI variables or its TPM state. The hypervisor creates the
/// files at the VM's first start, so they need not exist.
///
/// @param path a file, or the directory of the TPM's files; null if the state is not in local files
/// @param directory true if `path` is a directory
/// @param fileName the [VmFile#name] of `path` if that is a file
public record FirmwareStore(Kind kind, @Nullable Path path, boolean directory, String fileName) {
  /// The [VmFile#name] of UEFI variables in flash memory.
  public static final String VARIABLES = "uefi-vars";

  /// The [VmFile#name] of UEFI variables in the JSON file of QEMU's `uefi-vars` device. A firmware
  /// can use only one of the two forms.
  public static final String VARSTORE = "uefi-varstore";

  /// The [VmFile#name] of a TPM state that swtpm keeps in one file instead of a directory.
  public static final String TPM_FILE = "tpm-file";

  private static final String TPM_PREFIX = "tpm-";

  public FirmwareStore(Kind kind, @Nullable Path path, boolean directory) {
    this(kind, path, directory, kind == Kind.UEFI ? VARIABLES : TPM_FILE);
  }

  public enum Kind {
    UEFI("UEFI variables"),
    TPM("TPM state");

    private final String label;

    Kind(String label) {
      this.label = label;
    }

    /// For messages.
    public String label() {
      return label;
    }

    /// True if the file with this [VmFile#name] is state of this kind.
    public boolean includes(String name) {
      return this == UEFI
          ? name.equals(VARIABLES) || name.equals(VARSTORE)
          : name.startsWith("tpm");
    }
  }

  /// Where the file with this untrusted [VmFile#name] belongs; empty if it is not of this store.
  public Optional<Path> placeOf(String name) {
    if (path == null) {
      return Optional.empty();
    }
    if (directory) {
      return name.matches(TPM_PREFIX + "tpm[\\w.-]*")
          ? Optional.of(path.resolve(name.substring(TPM_PREFIX.length())))
          : Optional.empty();
    }
    return name.equals(fileName) ? Optional.of(path) : Optional.empty();
  }
}
