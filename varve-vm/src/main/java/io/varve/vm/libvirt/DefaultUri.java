// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// The connection that virsh uses without `-c`: `LIBVIRT_DEFAULT_URI`, or else `uri_default` in the
/// user's `libvirt.conf`. Either may name one of that file's `uri_aliases`.
///
/// libvirt's library would find it only by connecting, also to a remote host.
final class DefaultUri {
  private static final String STRING = "(?:\"([^\"\\n]*)\"|'([^'\\n]*)')";
  private static final Pattern QUOTED = Pattern.compile(STRING);
  private static final Pattern QUOTED_OR_COMMENT = Pattern.compile("(" + STRING + ")|#.*");
  private static final Pattern DEFAULT = Pattern.compile("(?m)^\\s*uri_default\\s*=(.*)");
  private static final Pattern ALIASES =
      Pattern.compile("(?m)^\\s*uri_aliases\\s*=\\s*\\[((?:" + STRING + "|[\\s,])*+)");

  private DefaultUri() {}

  /// Empty if none is set, or if it is the system's, remote, or not that of the QEMU driver.
  static Optional<String> of(Map<String, String> environment) throws IOException {
    boolean root = Files.getAttribute(Path.of("/proc/self"), "unix:uid").equals(0);
    String settings;
    try {
      settings = new String(Files.readAllBytes(file(environment, root)), StandardCharsets.UTF_8);
    } catch (NoSuchFileException _) {
      settings = "";
    }
    return of(environment.getOrDefault("LIBVIRT_DEFAULT_URI", ""), settings);
  }

  /// Users other than root do not read the file in `/etc`.
  static Path file(Map<String, String> environment, boolean root) {
    String config = environment.getOrDefault("XDG_CONFIG_HOME", "");
    if (root) {
      config = "/etc";
    } else if (config.isEmpty()) {
      config = environment.getOrDefault("HOME", System.getProperty("user.home")) + "/.config";
    }
    return Path.of(config, "libvirt", "libvirt.conf");
  }

  static Optional<String> of(String variable, String settings) {
    String text = QUOTED_OR_COMMENT.matcher(settings).replaceAll("$1");
    String name = variable.isEmpty() ? values(DEFAULT, text).findFirst().orElse("") : variable;
    String uri =
        values(ALIASES, text)
            .filter(alias -> alias.startsWith(name + "="))
            .map(alias -> alias.substring(name.length() + 1))
            .findFirst()
            .orElse(name);
    return Optional.of(uri)
        .filter(DomainAddress::isLocal)
        .filter(each -> !each.contains("#") && !each.matches("qemu(\\+unix)?:///system"));
  }

  private static Stream<String> values(Pattern setting, String text) {
    return setting
        .matcher(text)
        .results()
        .limit(1)
        .flatMap(found -> QUOTED.matcher(found.group(1)).results())
        .map(string -> Objects.requireNonNullElse(string.group(1), string.group(2)));
  }
}
