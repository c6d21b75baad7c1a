// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Writes a private copy of guest files as a tar archive in the pax format, with GNU tar's records
/// for ACLs, extended attributes and sparse files. Use an instance once.
///
/// The program `tar` could archive only attributes that the copy has. A user other than root cannot
/// set owners there, nor the server SELinux labels. Commons Compress writes no sparse files, and
/// encodes pax records as UTF-8, which damages binary attributes.
final class TarArchive {
  private static final int BLOCK = 512;
  private static final int NAME_FIELD = 100;

  /// The smallest hole. A file without one is stored in the form that every program can extract.
  private static final int HOLE = 1 << 20;

  private record Extent(long start, long length) {}

  private final OutputStream out;
  private final GuestFiles.Copy copy;
  private final String top;
  private final Map<GuestAttributes.Inode, String> inodes = new HashMap<>();
  private final byte[] buffer = new byte[HOLE];
  private final byte[] zeros = new byte[HOLE];

  /// @param copy its files without attributes belong to root, and are private
  /// @param name of the top entry
  TarArchive(OutputStream out, GuestFiles.Copy copy, String name) {
    this.out = out;
    this.copy = copy;
    this.top = GuestFile.raw(name);
  }

  /// @param omissions if there are any, they become a text file beside the top entry
  void write(List<String> omissions) throws IOException {
    if (!omissions.isEmpty()) {
      String text = GuestFile.raw(String.join("\n", omissions) + "\n");
      Header note = new Header(top + ".incomplete.txt");
      note.mode = 0600;
      note.write('0', "", text.length());
      writePadded(text);
    }
    add(copy.file(), "");
    out.write(zeros, 0, 2 * BLOCK);
  }

  private void add(Path file, String relative) throws IOException {
    var found = Files.readAttributes(file, PosixFileAttributes.class, NOFOLLOW_LINKS);
    Header header = new Header(top + relative + (found.isDirectory() ? "/" : ""));
    header.mode = found.permissions().contains(PosixFilePermission.OWNER_EXECUTE) ? 0700 : 0600;
    header.modified = found.lastModifiedTime().toInstant().getEpochSecond();
    GuestAttributes attributes = copy.attributes().get(relative);
    String first = null;
    if (attributes != null) {
      header.take(attributes);
      first = found.isDirectory() ? null : inodes.putIfAbsent(attributes.inode(), header.name);
    }
    if (first != null) {
      header.write('1', first, 0);
    } else if (found.isSymbolicLink()) {
      header.write('2', RawPaths.text(Files.readSymbolicLink(file)), 0);
    } else if (found.isDirectory()) {
      header.write('5', "", 0);
      for (Path each : MountedFiles.children(file)) {
        add(each, relative + "/" + RawPaths.text(file.relativize(each)));
      }
    } else {
      addContent(header, file, found.size());
    }
  }

  private void addContent(Header header, Path file, long size) throws IOException {
    List<Extent> extents = size < HOLE ? List.of(new Extent(0, size)) : extents(file, size);
    long data = extents.stream().mapToLong(Extent::length).sum();
    if (data == size) {
      header.write('0', "", size);
    } else {
      StringBuilder map = new StringBuilder(extents.size() + "\n");
      extents.forEach(each -> map.append(each.start + "\n" + each.length + "\n"));
      header.record("GNU.sparse.major", "1");
      header.record("GNU.sparse.minor", "0");
      header.record("GNU.sparse.name", header.name);
      header.record("GNU.sparse.realsize", Long.toString(size));
      // A program that ignores these records must not take the map for the file.
      header.name = "GNUSparseFile.0/sparse";
      header.write('0', "", map.length() + padding(map.length()) + data);
      writePadded(map.toString());
    }
    try (InputStream in = Files.newInputStream(file, NOFOLLOW_LINKS)) {
      long at = 0;
      for (Extent extent : extents) {
        in.skipNBytes(extent.start - at);
        for (at = extent.start; at < extent.start + extent.length; ) {
          int length = read(in, extent.start + extent.length - at);
          out.write(buffer, 0, length);
          at += length;
        }
      }
    }
    out.write(zeros, 0, padding(data));
  }

  /// The ranges between the holes. The last one ends with the file, and may be empty.
  private List<Extent> extents(Path file, long size) throws IOException {
    List<Extent> extents = new ArrayList<>();
    long start = 0;
    try (InputStream in = Files.newInputStream(file, NOFOLLOW_LINKS)) {
      for (long at = 0; at + HOLE <= size; at += HOLE) {
        read(in, HOLE);
        if (Arrays.equals(buffer, zeros)) {
          if (at > start) {
            extents.add(new Extent(start, at - start));
          }
          start = at + HOLE;
        }
      }
    }
    extents.add(new Extent(start, size - start));
    return extents;
  }

  private int read(InputStream in, long wanted) throws IOException {
    int length = (int) Math.min(wanted, buffer.length);
    if (in.readNBytes(buffer, 0, length) < length) {
      throw new EOFException("the temporary copy of a file has been truncated");
    }
    return length;
  }

  private void writePadded(String raw) throws IOException {
    out.write(RawPaths.bytes(raw));
    out.write(zeros, 0, padding(raw.length()));
  }

  private static int padding(long length) {
    return (int) (-length & (BLOCK - 1));
  }

  /// A ustar header, after the pax records for whatever does not fit it. All text is raw.
  private final class Header {
    private final StringBuilder records = new StringBuilder();
    String name;
    int mode;
    long uid;
    long gid;
    long modified;

    Header(String name) {
      this.name = name;
    }

    void take(GuestAttributes attributes) {
      mode = attributes.permissions();
      uid = Integer.toUnsignedLong(attributes.access().uid());
      gid = Integer.toUnsignedLong(attributes.access().gid());
      attributes
          .extended()
          .forEach((key, value) -> {
            switch (key) {
              case PosixAcl.ACCESS -> {
                record("SCHILY.acl.access", new PosixAcl(value).text());
                // tar applies the ACL after the mode, and only with --acls.
                mode = new PosixAcl(value).narrow(mode);
              }
              case PosixAcl.DEFAULT -> record("SCHILY.acl.default", new PosixAcl(value).text());
              default ->
                  record(
                      "SCHILY.xattr." + key.replace("%", "%25").replace("=", "%3D"),
                      new String(value, StandardCharsets.ISO_8859_1));
            }
          });
    }

    /// A record starts with its length, which counts its own digits.
    void record(String key, String value) {
      String rest = " " + key + "=" + value + "\n";
      int length = rest.length() + Integer.toString(rest.length()).length();
      records.append(rest.length() + Integer.toString(length).length()).append(rest);
    }

    void write(char type, String link, long size) throws IOException {
      String header =
          block(
              text("path", name),
              number("uid", uid, 8) + number("gid", gid, 8),
              number("size", size, 12) + number("mtime", modified, 12),
              type + text("linkpath", link));
      if (!records.isEmpty()) {
        writePadded(
            block(
                text("path", "PaxHeader"),
                octal(0, 8).repeat(2),
                octal(records.length(), 12) + octal(0, 12),
                "x" + text("linkpath", "")));
        writePadded(records.toString());
      }
      writePadded(header);
    }

    /// It has no names of owners, which tar would prefer to the numbers.
    private String block(String path, String owner, String sizeAndTime, String typeAndLink) {
      String before = path + octal(mode, 8) + owner + sizeAndTime;
      String after = typeAndLink + "ustar\0" + "00";
      int checksum = (before + " ".repeat(8) + after).chars().sum();
      return before + octal(checksum, 7) + " " + after;
    }

    private String text(String key, String value) {
      if (value.length() > NAME_FIELD) {
        record(key, value);
      }
      return (value + "\0".repeat(NAME_FIELD)).substring(0, NAME_FIELD);
    }

    private String number(String key, long value, int width) {
      if (value >= 0 && value < 1L << (3 * (width - 1))) {
        return octal(value, width);
      }
      record(key, Long.toString(value));
      return octal(0, width);
    }

    private static String octal(long value, int width) {
      String digits = Long.toOctalString(value);
      return "0".repeat(width - 1 - digits.length()) + digits + "\0";
    }
  }
}
