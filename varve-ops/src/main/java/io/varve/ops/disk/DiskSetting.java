// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.api.disk.ConfiguredDisk;
import io.varve.api.disk.ServeSettings;
import io.varve.api.disk.SetDisk;
import io.varve.engine.DiskAddress;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.DiskSettings;
import io.varve.ops.Addresses;
import io.varve.ops.Fields;
import io.varve.ops.OperationContext;
import io.varve.ops.pool.IoModes;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Reads and changes the settings of a disk.
final class DiskSetting {
  private DiskSetting() {}

  static ServeSettings show(OperationContext context, DiskAddress disk) {
    DiskHost host = context.internals().diskHost();
    DiskHost.Known known = host.find(disk);
    DiskSettings settings = host.settings(known);
    String pool = Objects.requireNonNull(known.address().pool());
    return new ServeSettings(
        settings.iops(), settings.bytesPerSecond(), IoModes.show(context, pool, disk.disk()));
  }

  static ConfiguredDisk set(SetDisk request, OperationContext context) {
    Long iops = request.iops();
    Long bandwidth = Fields.size("bandwidth", request.bandwidth());
    if (iops == null && bandwidth == null && request.ioMode() == null) {
      throw ApiException.usage("no setting was given", "give `iops`, `bandwidth` or `ioMode`");
    }
    requireLimit("iops", iops, DiskSettings.MIN_IOPS, String.valueOf(DiskSettings.MIN_IOPS));
    requireLimit("bandwidth", bandwidth, DiskSettings.MIN_BYTES_PER_SECOND, "1M");
    DiskHost host = context.internals().diskHost();
    DiskAddress disk = host.find(Addresses.disk(request.pool(), request.disk())).address();
    String pool = Objects.requireNonNull(disk.pool());
    IoModes.requireSupported(context, pool, request.ioMode());
    IoModes.set(context, pool, disk.disk(), request.ioMode());
    host.changeSettings(
        disk,
        old ->
            old.withIops(Objects.requireNonNullElse(iops, old.iops()))
                .withBytesPerSecond(Objects.requireNonNullElse(bandwidth, old.bytesPerSecond())));
    return new ConfiguredDisk(
        disk.toString(), show(context, disk), host.attachments().isAttached(disk));
  }

  private static void requireLimit(String field, @Nullable Long limit, long minimum, String text) {
    if (limit != null && limit != 0 && limit < minimum) {
      throw ApiException.usage(
          "`%s` is below the minimum of %s".formatted(field, text),
          "give at least %s, or 0 for no limit".formatted(text));
    }
  }
}
