// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/// Converts between paths and raw text, which has one character for each byte. Guest names may have
/// any encoding, and only a URI has the exact bytes of a path in every locale.
final class RawPaths {
  private RawPaths() {}

  /// @param relative empty, or starting with a slash
  static Path below(Path directory, String relative) {
    StringBuilder uri = new StringBuilder(directory.toUri().toString().replaceFirst("/$", ""));
    relative.chars().forEach(c -> uri.append(c == '/' ? "/" : "%%%02X".formatted(c)));
    return Path.of(URI.create(uri.toString()));
  }

  /// A path as it is, absolute or relative.
  static String text(Path path) {
    // toUri() looks for a directory at the path, which must not reach the host's files.
    String uri = Path.of("/dev/null").resolve(withoutRoot(path)).toUri().getRawPath();
    String names = uri.replaceFirst("^/dev/null/?", "").replace("+", "%2B");
    return (path.isAbsolute() ? "/" : "") + URLDecoder.decode(names, StandardCharsets.ISO_8859_1);
  }

  private static Path withoutRoot(Path path) {
    if (!path.isAbsolute()) {
      return path;
    }
    return path.getNameCount() == 0 ? Path.of("") : path.subpath(0, path.getNameCount());
  }

  static byte[] bytes(String raw) {
    return raw.getBytes(StandardCharsets.ISO_8859_1);
  }
}
