// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.file.MountPoints;
import io.varve.engine.vm.VmImages;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The paths and owners of a domain's images, as comments after its stored definition. The XML has
/// no owners, and no path for a volume. Each comment is `varve: image DEVICE USER GROUP MODE PATH`,
/// with URL-encoded words. `varve: mount DEVICE PATH` follows for a file outside the root file
/// system.
final class ImageComments {
  private static final Pattern COMMENT =
      Pattern.compile("\n<!-- varve: image (\\S+) (\\S+) (\\S+) ([0-7]{1,3}) (\\S+) -->");
  private static final Pattern MOUNT = Pattern.compile("\n<!-- varve: mount (\\S+) (/\\S+) -->");
  private static final String END = "</domain>";

  record Entry(Path file, VmImages.Owner owner, @Nullable Path mountPoint) {}

  private ImageComments() {}

  static String add(String xml, Definition definition) throws IOException {
    StringBuilder comments = new StringBuilder();
    for (DefinedDisk disk : definition.disks()) {
      Path file = disk.file().filter(Files::exists).orElse(null);
      if (file != null) {
        PosixFileAttributes attributes = Files.readAttributes(file, PosixFileAttributes.class);
        comments.append(
            "\n<!-- varve: image %s %s %s %o %s -->"
                .formatted(
                    encode(disk.device()),
                    encode(attributes.owner().getName()),
                    encode(attributes.group().getName()),
                    (int) Files.getAttribute(file, "unix:mode") & 0666,
                    encode(file.toString())));
        Path drive = attributes.isRegularFile() ? MountPoints.of(file).orElse(null) : null;
        if (drive != null) {
          comments.append(
              "\n<!-- varve: mount %s %s -->"
                  .formatted(encode(disk.device()), encode(drive.toString())));
        }
      }
    }
    int end = xml.lastIndexOf(END) + END.length();
    return xml.substring(0, end) + comments + xml.substring(end);
  }

  static String strip(String xml) {
    return MOUNT.matcher(COMMENT.matcher(xml).replaceAll("")).replaceAll("");
  }

  /// By device. The definition is untrusted.
  static Map<String, Entry> read(String xml) throws LibvirtException {
    Map<String, Entry> entries = new HashMap<>();
    String tail = xml.substring(Math.max(0, xml.lastIndexOf(END)));
    Matcher comment = COMMENT.matcher(tail);
    try {
      Map<String, Path> mounts = new HashMap<>();
      for (Matcher mount = MOUNT.matcher(tail); mount.find(); ) {
        mounts.put(mount.group(1), Path.of(AllowList.printable(decode(mount.group(2)))));
      }
      while (comment.find()) {
        entries.put(
            decode(comment.group(1)),
            new Entry(
                Path.of(decode(comment.group(5))),
                new VmImages.Owner(
                    AllowList.printable(decode(comment.group(2))),
                    AllowList.printable(decode(comment.group(3))),
                    Integer.parseInt(comment.group(4), 8) & 0666),
                mounts.get(comment.group(1))));
      }
    } catch (IllegalArgumentException e) {
      throw new LibvirtException(LibvirtException.XML_ERROR, "a comment is malformed: " + e);
    }
    return entries;
  }

  /// A comment must not contain two hyphens in a row.
  private static String encode(String word) {
    return URLEncoder.encode(word, StandardCharsets.UTF_8)
        .replace("%2F", "/")
        .replace("--", "%2D%2D");
  }

  private static String decode(String word) {
    return URLDecoder.decode(word, StandardCharsets.UTF_8);
  }
}
