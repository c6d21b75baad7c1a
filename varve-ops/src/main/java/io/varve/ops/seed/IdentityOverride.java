// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// A top-level key of the user data that overrides a part of a clone's new identity.
enum IdentityOverride {
  HOST_NAME("host name", false, "hostname|fqdn", "(?!.*\\{\\{)"),
  OLD_HOST_NAME("host name", true, "preserve_hostname", "[\"']?(?i:true|yes|on|1)\\b"),
  OLD_MACHINE_ID(
      "machine ID", true, "vendor_data", "(?:.*\\n[ ]+){0,3}.*enabled: *(?i:false|no|off)\\b"),
  HOST_KEYS("SSH host keys", false, "ssh_keys", ""),
  OLD_HOST_KEYS("SSH host keys", true, "ssh_deletekeys", "(?i:false|no|off|0)\\b");

  private static final Pattern FIRST_KEY = Pattern.compile("(?m)^( *)[\"'\\w]");

  final String part;

  /// The guest keeps the original's value, unless [Sysprep] has removed it.
  final boolean keepsOriginal;

  private final String line;

  IdentityOverride(String part, boolean keepsOriginal, String keys, String value) {
    this.part = part;
    this.keepsOriginal = keepsOriginal;
    line = "[\"']?(" + keys + ")[\"']? *: *" + value;
  }

  /// Returns the key, if the user data has it in YAML's block style.
  Optional<String> keyIn(String userData) {
    Matcher first = FIRST_KEY.matcher(userData);
    if (userData.startsWith("#!") || !first.find()) {
      return Optional.empty();
    }
    return Pattern.compile("(?m)^" + first.group(1) + line)
        .matcher(userData)
        .results()
        .map(key -> key.group(1))
        .findFirst();
  }
}
