// SPDX-License-Identifier: Apache-2.0
package io.varve.server.auth;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;

/// Counts failed logins per minute. Thread-safe.
///
/// The limits bound the work and the audit records that a client without a token can cause. They
/// are not needed against guessing, so a valid token is accepted whatever they say.
final class FailedLogins {
  static final Duration WINDOW = Duration.ofMinutes(1);
  static final int PER_ADDRESS = 20;
  static final int IN_TOTAL = 200;

  private final Map<String, Integer> byAddress = new HashMap<>();
  private int total;
  private Instant windowStart = Instant.EPOCH;

  /// Counts a failure. Returns false if it exceeds a limit.
  synchronized boolean admit(String address, Instant now) {
    if (Duration.between(windowStart, now).abs().compareTo(WINDOW) >= 0) {
      windowStart = now;
      byAddress.clear();
      total = 0;
    }
    if (total >= IN_TOTAL || byAddress.getOrDefault(address, 0) >= PER_ADDRESS) {
      return false;
    }
    total++;
    byAddress.merge(address, 1, Integer::sum);
    return true;
  }
}
