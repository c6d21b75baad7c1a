// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.CorruptImageException;
import io.varve.image.storage.Storage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Lists the disks in an OVF descriptor, and locates them in an OVA. Only the attributes of `File`
/// and `Disk` elements are parsed, so the XML cannot include external files.
public final class Ovf {
  private static final long LONGEST = 16 << 20;
  private static final int MAX_DISKS = 1024;

  // No pattern may search the rest of the text from many starts, which takes quadratic time.
  private static final Pattern COMMENT = Pattern.compile("<!--.*?(?:-->|\\z)", Pattern.DOTALL);
  private static final Pattern ELEMENT = Pattern.compile("<(?:[\\w.-]+:)?(File|Disk)\\s([^<>]*)>");
  private static final Pattern ATTRIBUTE =
      Pattern.compile("(?<![\\w.-])([\\w.-]++)\\s*=\\s*(?:\"([^\"]*)\"|'([^']*)')");

  private static final Pattern NUMBERED = Pattern.compile("&#(?:x(\\p{XDigit}{1,6})|(\\d{1,7}));");

  private Ovf() {}

  /// A disk.
  ///
  /// @param file as the description names it; null for a disk that is delivered empty
  /// @param compression of the whole file, empty for none
  /// @param capacity as written in the descriptor
  /// @param offset where the file begins in the archive
  /// @param length the file's length; 0 if it is not in an archive
  public record Disk(
      @Nullable String file, String compression, String capacity, long offset, long length) {}

  /// The disks of an OVA, in their order.
  ///
  /// @throws CorruptImageException if a file of a disk is missing or truncated
  public static List<Disk> ofArchive(Storage ova) throws IOException {
    Map<String, TarEntries.Entry> entries = TarEntries.of(ova);
    for (Map.Entry<String, TarEntries.Entry> each : entries.entrySet()) {
      String name = each.getKey();
      if (isDescription(name)) {
        TarEntries.Entry at = whole(ova, name, each.getValue());
        String folder = name.substring(0, name.lastIndexOf('/') + 1);
        return placed(ova, read(ova, at.offset(), at.length()), folder, entries);
      }
    }
    throw new CorruptImageException(ova.name() + ": the archive has no description (.ovf)");
  }

  /// True if this is the name of an OVF descriptor.
  static boolean isDescription(String name) {
    return name.toLowerCase(Locale.ROOT).endsWith(".ovf");
  }

  private static TarEntries.Entry whole(Storage ova, String name, TarEntries.Entry entry)
      throws IOException {
    if (entry.length() > ova.size() - entry.offset()) {
      throw new CorruptImageException(
          "%s is truncated, in '%s'. Copy it again from its source and compare checksums."
              .formatted(ova.name(), name));
    }
    return entry;
  }

  /// The disks of a standalone OVF descriptor.
  public static List<Disk> ofDescription(Storage ovf) throws IOException {
    return read(ovf, 0, ovf.size());
  }

  private static List<Disk> placed(
      Storage ova, List<Disk> disks, String folder, Map<String, TarEntries.Entry> entries)
      throws IOException {
    List<Disk> placed = new ArrayList<>();
    for (Disk disk : disks) {
      String name = disk.file;
      if (name != null && !entries.containsKey(folder + name)) {
        name = decoded(name);
      }
      TarEntries.Entry at = name == null ? new TarEntries.Entry(0, 0) : entries.get(folder + name);
      if (at == null) {
        throw new CorruptImageException(
            "%s: the file '%s' of a disk is missing. Unpack it, and import each disk: tar -xf %s"
                .formatted(ova.name(), name, ShellWord.of(ova.name())));
      }
      whole(ova, String.valueOf(name), at);
      placed.add(new Disk(name, disk.compression, disk.capacity, at.offset(), at.length()));
    }
    return placed;
  }

  /// Decodes a file reference, which is a URL and may contain escapes such as `%20`.
  public static String decoded(String name) {
    try {
      return URLDecoder.decode(name.replace("+", "%2B"), StandardCharsets.UTF_8);
    } catch (IllegalArgumentException _) {
      return name;
    }
  }

  private static List<Disk> read(Storage file, long at, long length) throws IOException {
    if (length > LONGEST) {
      throw new CorruptImageException(file.name() + ": the description has " + length + " bytes");
    }
    List<Disk> disks = disks(DeclaredText.ofXml(TarEntries.read(file, at, (int) length)));
    if (disks.size() > MAX_DISKS) {
      throw new CorruptImageException(
          "%s: the description lists more than %d disks".formatted(file.name(), MAX_DISKS));
    }
    return disks;
  }

  static List<Disk> disks(String xml) {
    Map<String, Map<String, String>> files = new HashMap<>();
    List<Disk> disks = new ArrayList<>();
    Matcher elements = ELEMENT.matcher(COMMENT.matcher(xml).replaceAll(""));
    while (disks.size() <= MAX_DISKS && elements.find()) {
      Map<String, String> values = attributes(elements.group(2));
      if (elements.group(1).equals("File")) {
        files.put(values.getOrDefault("id", ""), values);
        continue;
      }
      String reference = values.getOrDefault("fileRef", "");
      // A disk without a reference is empty. An unresolved reference must be reported as missing
      // instead.
      Map<String, String> file =
          files.getOrDefault(reference, reference.isEmpty() ? Map.of() : Map.of("href", reference));
      String capacity =
          (values.getOrDefault("capacity", "?")
                  + " "
                  + values.getOrDefault("capacityAllocationUnits", "bytes"))
              .strip();
      String compression = file.getOrDefault("compression", "");
      disks.add(
          new Disk(
              file.get("href"), compression.equals("identity") ? "" : compression, capacity, 0, 0));
    }
    return disks;
  }

  private static Map<String, String> attributes(String text) {
    Map<String, String> values = new HashMap<>();
    Matcher matcher = ATTRIBUTE.matcher(text);
    while (matcher.find()) {
      String value = matcher.group(2) == null ? matcher.group(3) : matcher.group(2);
      values.put(matcher.group(1), plain(value));
    }
    return values;
  }

  /// Decodes a numeric character reference, or returns it unchanged if it is invalid.
  private static String numbered(MatchResult found) {
    String hex = found.group(1);
    int character = hex == null ? Integer.parseInt(found.group(2)) : Integer.parseInt(hex, 16);
    return Character.isValidCodePoint(character) ? Character.toString(character) : found.group();
  }

  private static String plain(String value) {
    return NUMBERED
        .matcher(value)
        .replaceAll(found -> Matcher.quoteReplacement(numbered(found)))
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&apos;", "'")
        .replace("&amp;", "&");
  }
}
