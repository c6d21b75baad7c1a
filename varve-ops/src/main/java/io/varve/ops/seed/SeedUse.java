// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import java.util.List;

/// What a clone's seed asks of its guest.
///
/// @param needsCloudInit false if the service that [Sysprep] installs does all the work
/// @param setsNetwork false if the guest keeps the original's network settings
public record SeedUse(boolean needsCloudInit, boolean hasKeys, boolean setsNetwork) {

  /// The form in which a pool stores it.
  String encode() {
    return "sysprep"
        + (needsCloudInit ? " cloud-init" : "")
        + (hasKeys ? " keys" : "")
        + (setsNetwork ? " network" : "");
  }

  public static SeedUse decode(String text) {
    List<String> words = List.of(text.split(" ", -1));
    return new SeedUse(
        words.contains("cloud-init"), words.contains("keys"), words.contains("network"));
  }
}
