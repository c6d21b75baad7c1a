// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Values that are handed out under random keys and expire. Thread-safe.
final class Secrets<V> {
  private static final SecureRandom RANDOM = new SecureRandom();

  private record Entry<V>(V value, Instant expires) {}

  /// Oldest first.
  private final Map<String, Entry<V>> entries = new LinkedHashMap<>();

  private final InstantSource clock;
  private final Duration lifetime;
  private final int copies;

  /// @param copies how many keys one value may have; a further one replaces its oldest
  Secrets(InstantSource clock, Duration lifetime, int copies) {
    this.clock = clock;
    this.lifetime = lifetime;
    this.copies = copies;
  }

  /// Returns the value's new key.
  synchronized String add(V value) {
    Instant now = clock.instant();
    entries.values().removeIf(entry -> !now.isBefore(entry.expires));
    List<String> same =
        entries.entrySet().stream()
            .filter(entry -> entry.getValue().value.equals(value))
            .map(Map.Entry::getKey)
            .toList();
    if (same.size() >= copies) {
      entries.remove(same.getFirst());
    }
    byte[] random = new byte[32];
    RANDOM.nextBytes(random);
    String key = Base64.getUrlEncoder().withoutPadding().encodeToString(random);
    entries.put(key, new Entry<>(value, now.plus(lifetime)));
    return key;
  }

  /// Null if the key is unknown or has expired.
  synchronized @Nullable V get(String key) {
    Entry<V> entry = entries.get(key);
    return entry != null && clock.instant().isBefore(entry.expires) ? entry.value : null;
  }

  /// Like [#get], and the key stops working.
  synchronized @Nullable V take(String key) {
    V value = get(key);
    entries.remove(key);
    return value;
  }
}
