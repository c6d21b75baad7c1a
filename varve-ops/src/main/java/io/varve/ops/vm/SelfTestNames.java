// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import java.util.UUID;
import java.util.regex.Pattern;

/// The names of the runs of `varve self-test`, by which other homes recognize their domains.
public final class SelfTestNames {
  private static final String PREFIX = "varve-self-test-";
  private static final Pattern RUN = Pattern.compile(PREFIX + "[0-9a-f]{8}");
  private static final Pattern DOMAIN = Pattern.compile(RUN + "(-[a-z]+)?");

  private SelfTestNames() {}

  public static String newRun() {
    return PREFIX + UUID.randomUUID().toString().substring(0, 8);
  }

  public static boolean isRun(String name) {
    return RUN.matcher(name).matches();
  }

  /// A domain has the name of its run, with an optional suffix such as `-clone`.
  public static boolean isDomain(String name) {
    return DOMAIN.matcher(name).matches();
  }
}
