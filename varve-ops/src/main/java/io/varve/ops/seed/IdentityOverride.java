// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/// A setting of the user data that overrides a part of a clone's new identity.
enum IdentityOverride {
  HOST_NAME("host name", false),
  OLD_HOST_NAME("host name", true),
  MACHINE_ID("machine ID", false),
  OLD_MACHINE_ID("machine ID", true),
  HOST_KEYS("SSH host keys", false),
  OLD_HOST_KEYS("SSH host keys", true);

  final String part;

  /// The guest keeps the original's value, unless [Sysprep] has removed it.
  final boolean keepsOriginal;

  IdentityOverride(String part, boolean keepsOriginal) {
    this.part = part;
    this.keepsOriginal = keepsOriginal;
  }

  /// Returns the top-level key that has this effect.
  Optional<String> keyIn(Map<?, ?> config) {
    return switch (this) {
      case HOST_NAME ->
          hostNameKey(config)
              .filter(key -> !isTemplated(YamlText.string(config.get(key))))
              .or(() -> writes(config, "/etc/hostname"));
      case OLD_HOST_NAME ->
          Optional.of("preserve_hostname").filter(key -> YamlText.isTrue(config.get(key)));
      case MACHINE_ID -> writes(config, "/etc/machine-id");
      case OLD_MACHINE_ID ->
          Optional.of("vendor_data")
              .filter(key -> YamlText.isTurnedOff(YamlText.map(config.get(key)), "enabled"));
      case HOST_KEYS ->
          Optional.of("ssh_keys")
              .filter(key -> !YamlText.map(config.get(key)).isEmpty())
              .or(() -> writes(config, "/etc/ssh/ssh_host_\\w+_key"));
      case OLD_HOST_KEYS ->
          Optional.of("ssh_deletekeys").filter(key -> YamlText.isTurnedOff(config, key));
    };
  }

  /// `hostname` takes precedence over `fqdn`.
  static Optional<String> hostNameKey(Map<?, ?> config) {
    return Stream.of("hostname", "fqdn").filter(config::containsKey).findFirst();
  }

  private static boolean isTemplated(String value) {
    return value.contains(UserData.OWN_NAME) || value.contains(UserData.UNKNOWN);
  }

  private static Optional<String> writes(Map<?, ?> config, String path) {
    return Optional.of("write_files")
        .filter(key ->
            YamlText.list(config.get(key)).stream()
                .map(YamlText::map)
                .filter(file -> YamlText.string(file.get("path")).matches(path))
                .map(file -> YamlText.string(file.get("content")))
                .anyMatch(content -> !content.isEmpty() && !isTemplated(content)));
  }
}
