// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Checks and repairs the texts of a seed, whose mistakes cloud-init would only log inside the
/// guest. No message quotes them: they may have passwords, and viewers can read errors in the audit
/// log.
final class SeedText {
  private static final int MAX_BYTES = 192 << 10;
  private static final String HEADER = "#cloud-config\n";
  private static final Pattern OTHER_FORMAT =
      Pattern.compile(
          "(?i)#(!|include|part-handler|cloud-boothook|cloud-config-)|## ?template:"
              + "|content-type:|mime-version:|from nobody ");
  private static final Pattern MAPPING = Pattern.compile("\\{|[\"']?[\\w-]+[\"']? *:(\\s|$)");

  private static final Pattern KEY =
      Pattern.compile(
          "(?:^|\\s)((?:ssh|ecdsa|sk)-\\S{1,80})\\s+(AAAA[A-Za-z0-9+/]+={0,2})(?:\\s|$)");

  private SeedText() {}

  /// Removes a byte order mark and carriage returns.
  static String normalize(String what, String text) {
    requireSize(what, text);
    return text.replaceFirst("^\\x{feff}", "").replace("\r\n", "\n");
  }

  static void requireSize(String what, String text) {
    if (text.getBytes(StandardCharsets.UTF_8).length > MAX_BYTES) {
      throw ApiException.usage(
          what + " is larger than " + (MAX_BYTES >> 10) + " KiB",
          "Put large files into the template.");
    }
  }

  static String userData(String given, Consumer<String> warnings) {
    String text = normalize("the user data", given);
    String stripped = text.stripLeading();
    if (OTHER_FORMAT.matcher(stripped).lookingAt()) {
      return stripped;
    }
    requireMapping(
        "the user data",
        text,
        "Give YAML that starts with #cloud-config, or a script that starts with #!.");

    if (stripped.startsWith(HEADER.strip())) {
      return stripped;
    }
    if (!text.isBlank()) {
      warnings.accept("the user data lacks the first line #cloud-config, so Varve added it");
    }
    return HEADER + (text.isBlank() ? "{}\n" : text);
  }

  /// Finds a file of the wrong kind, and tabs. It does not parse YAML.
  static void requireMapping(String what, String text, String cure) {
    boolean first = true;
    int number = 0;
    for (String line : text.lines().toList()) {
      number++;
      String content = line.strip();
      if (content.isEmpty()
          || content.startsWith("#")
          || content.startsWith("%")
          || content.matches("---(\\s.*)?")) {
        continue;
      }
      if (line.startsWith("\t")) {
        throw ApiException.usage(
            "line " + number + " of " + what + " is indented with a tab",
            "Indent YAML with spaces.");
      }
      if (first && !MAPPING.matcher(content).lookingAt()) {
        throw ApiException.usage("line " + number + " of " + what + " is not a YAML key", cure);
      }
      first = false;
    }
  }

  /// Returns the keys of a text in the format of `authorized_keys`.
  static List<String> publicKeys(String given) {
    List<String> keys =
        normalize("the list of SSH keys", given)
            .lines()
            .map(String::strip)
            .filter(line -> !line.isEmpty() && !line.startsWith("#"))
            .toList();
    if (keys.isEmpty() || !keys.stream().allMatch(SeedText::isPublicKey)) {
      throw ApiException.usage(
          given.contains("PRIVATE KEY")
              ? "the SSH key is a private key"
              : "the SSH keys are not public keys in OpenSSH's format, one per line",
          "Give a public key, such as ~/.ssh/id_ed25519.pub. Convert one from PuTTY with:"
              + " ssh-keygen -i -f FILE");
    }
    return keys;
  }

  private static boolean isPublicKey(String line) {
    Matcher key = KEY.matcher(line);
    return key.find()
        && key.group(2).length() % 4 == 0
        && new String(Base64.getDecoder().decode(key.group(2)), StandardCharsets.ISO_8859_1)
            .startsWith(key.group(1), Integer.BYTES);
  }
}
