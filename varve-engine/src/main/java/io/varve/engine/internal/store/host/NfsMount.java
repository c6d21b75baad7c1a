// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Facts about the NFS mount that contains a directory. They are available while the server does
/// not respond, so symbolic links are not followed.
public final class NfsMount {
  /// The default of Linux's server. Clients before Linux 5.4 do not show the real lease.
  private static final Duration USUAL_LEASE = Duration.ofSeconds(90);

  private static final Pattern LEASE = Pattern.compile("\\blease_time=(\\d{1,9})\\b");

  private NfsMount() {}

  public static boolean contains(Path directory) throws IOException {
    return of(directory).isPresent();
  }

  private static Optional<Mount> of(Path directory) throws IOException {
    return Optional.ofNullable(Mount.ofRealPath(directory))
        .filter(mount -> mount.type().matches("nfs4?"));
  }

  /// How long the server keeps the locks of a silent host; empty on another file system.
  public static Optional<Duration> lease(Path directory) throws IOException {
    Mount mount = of(directory).orElse(null);
    if (mount == null) {
      return Optional.empty();
    }
    byte[] statistics = Files.readAllBytes(Path.of("/proc/self/mountstats"));
    return Optional.of(lease(new String(statistics, UTF_8), mount.point()));
  }

  /// A later mount hides the earlier ones at the same point.
  static Duration lease(String mountstats, String point) {
    String header = " mounted on " + Mount.escape(point) + " with fstype nfs";
    Duration lease = USUAL_LEASE;
    for (String device : mountstats.split("(?m)^device ", -1)) {
      Matcher seconds = LEASE.matcher(device);
      if (device.contains(header) && seconds.find()) {
        lease = Duration.ofSeconds(Long.parseLong(seconds.group(1)));
      }
    }
    return lease;
  }
}
