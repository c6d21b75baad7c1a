// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmBackup;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The disks of a domain that is off, which a start of the domain takes back.
///
/// @param disks [StoppedDisks] or a [ReaderDomain]
record OfflineReading(
    VmBackup.Reading disks, StartSignal signal, boolean mayChange, List<String> notes)
    implements VmBackup.Reading {
  @Override
  public VmBackup.Image image(String device) {
    return disks.image(device);
  }

  @Override
  public Consistency consistency() {
    return disks.consistency();
  }

  @Override
  public void verify() throws IOException {
    signal.check();
    try {
      disks.verify();
    } catch (IOException e) {
      signal.check();
      throw e;
    }
  }

  @Override
  public @Nullable String token() {
    return disks.token();
  }

  @Override
  public void close() throws IOException {
    try (signal) {
      disks.close();
    }
  }
}
