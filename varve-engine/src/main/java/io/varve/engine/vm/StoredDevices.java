// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;

/// The storage devices of a stored definition that have no local file.
public record StoredDevices(List<ServedDisk> served, List<NonFileDisk> others) {
  public static final StoredDevices NONE = new StoredDevices(List.of(), List.of());
}
