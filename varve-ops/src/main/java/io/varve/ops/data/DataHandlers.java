// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.data;

import io.varve.api.data.DataOperations;
import io.varve.ops.Handlers;

/// Registers the handlers of [DataOperations].
public final class DataHandlers {
  private DataHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(DataOperations.READ, DiskBytes::read);
    handlers.add(DataOperations.WRITE, DiskBytes::write);
    handlers.add(DataOperations.ZERO, DiskBytes::zero);
    handlers.add(DataOperations.DISCARD, DiskBytes::discard);
    handlers.add(DataOperations.LOCATE, DiskMaps::locate);
    handlers.add(DataOperations.MAP_LAYERS, DiskMaps::layers);
    handlers.add(DataOperations.LIST_CHANGES, Differences::list);
    handlers.add(DataOperations.LIST_SNAPSHOT_CHANGES, Differences::list);
    handlers.add(DataOperations.MAP_CHANGES, Differences::map);
    handlers.add(DataOperations.STREAM_CHANGES, Differences::stream);
    handlers.add(DataOperations.APPLY, StreamApply::apply);
    handlers.add(DataOperations.PREVIEW_APPLY, StreamApply::preview);
    handlers.add(DataOperations.SHOW_IO, IoStatistics::show);
    handlers.add(DataOperations.RESET_IO, IoStatistics::reset);
    handlers.add(DataOperations.PROBE_IO, IoStatistics::probe);
  }
}
