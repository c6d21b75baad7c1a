// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.charset.Charset;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Decodes a VMDK descriptor or a VM's configuration, which declare their encoding. VMware on
/// Windows writes file names in the local code page.
final class DeclaredText {
  private static final int HEAD = 4096;
  private static final Pattern DECLARATION =
      Pattern.compile("(?m)^[ \\t]*(?:\\.|<\\?xml [^>\\n]*)?encoding\\s*=\\s*\"([\\w.:-]+)\"");

  private DeclaredText() {}

  /// True if the text begins with a UTF-16 byte-order mark.
  static boolean isWide(byte[] bytes) {
    return bytes.length > 1 && bytes[0] + bytes[1] == -3 && (bytes[0] == -1 || bytes[0] == -2);
  }

  /// Valid UTF-8 overrides the declaration, because QEMU always treats the names in a descriptor as
  /// UTF-8.
  static String decode(byte[] bytes) {
    String text = new String(bytes, isWide(bytes) ? UTF_16 : UTF_8);
    Matcher declared = DECLARATION.matcher(text).region(0, Math.min(HEAD, text.length()));
    return !isWide(bytes) && text.indexOf(0xfffd) >= 0 && declared.find()
        ? new String(bytes, Charset.forName(declared.group(1), UTF_8))
        : text;
  }
}
