// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.vm.FileGuards;
import java.nio.file.Path;

/// A file that QEMU failed to open.
record DeniedFile(Monitor monitor, Path file) {
  /// The refusal, with a fix if the host denied access.
  VmException explain(RefusalException e) throws VmException {
    if (!String.valueOf(e.getMessage()).contains("Permission denied")) {
      return e;
    }
    FileGuards guards =
        monitor.process().map(process -> FileGuards.of(process.home())).orElse(FileGuards.UNKNOWN);
    Path folder = file.toAbsolutePath().resolveSibling("");
    return new VmException(String.valueOf(e.getMessage()), guards.cure(folder), e);
  }
}
