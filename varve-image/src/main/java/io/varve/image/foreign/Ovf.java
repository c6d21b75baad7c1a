// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.CorruptImageException;
import io.varve.image.storage.Storage;
import io.varve.image.words.ShellWord;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.StringReader;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import javax.xml.parsers.ParserConfigurationException;
import javax.xml.parsers.SAXParser;
import javax.xml.parsers.SAXParserFactory;
import org.jspecify.annotations.Nullable;
import org.xml.sax.Attributes;
import org.xml.sax.InputSource;
import org.xml.sax.SAXException;
import org.xml.sax.SAXParseException;
import org.xml.sax.helpers.DefaultHandler;

/// Lists the disks in an OVF descriptor, and locates them in an OVA.
public final class Ovf {
  private static final long LONGEST = 16 << 20;
  private static final int MAX_DISKS = 1024;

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
        return placed(ova, read(ova, at.offset(), at.length(), unpack(ova)), folder, entries);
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
    return read(ovf, 0, ovf.size(), "Import each of its disks by the name of its file");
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
            "%s: the file '%s' of a disk is missing. %s".formatted(ova.name(), name, unpack(ova)));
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

  private static String unpack(Storage ova) {
    return "Unpack it, and import each disk: tar -xf " + ShellWord.of(ova.name());
  }

  /// @param cure for a descriptor that cannot be parsed
  private static List<Disk> read(Storage file, long at, long length, String cure)
      throws IOException {
    if (length > LONGEST) {
      throw new CorruptImageException(file.name() + ": the description has " + length + " bytes");
    }
    byte[] bytes = TarEntries.read(file, at, (int) length);
    // PowerShell converts a file to UTF-16 without changing its declaration.
    InputSource xml =
        DeclaredText.isWide(bytes)
            ? new InputSource(new StringReader(DeclaredText.decode(bytes)))
            : new InputSource(new ByteArrayInputStream(bytes));
    DiskList list = new DiskList();
    try {
      SAXParserFactory factory = SAXParserFactory.newDefaultInstance();
      // Without a DTD, the XML can neither include other files nor expand entities.
      factory.setFeature("http://apache.org/xml/features/disallow-doctype-decl", true);
      SAXParser parser = factory.newSAXParser();
      // These limits also count escapes such as &lt;, which cannot expand.
      parser.setProperty("jdk.xml.maxGeneralEntitySizeLimit", 0);
      parser.setProperty("jdk.xml.totalEntitySizeLimit", 0);
      parser.parse(xml, list);
    } catch (SAXException | IOException e) {
      String line =
          e instanceof SAXParseException syntax ? " in line " + syntax.getLineNumber() : "";
      String reason = String.valueOf(e.getMessage()).replaceFirst("[.]$", "");
      throw new CorruptImageException(
          "%s: the description is invalid%s: %s. %s".formatted(file.name(), line, reason, cure), e);
    } catch (ParserConfigurationException e) {
      throw new IllegalStateException(e);
    }
    return list.disks;
  }

  /// Ignores namespaces, which differ between the versions of OVF.
  private static final class DiskList extends DefaultHandler {
    private final Map<String, Map<String, String>> files = new HashMap<>();
    private final List<Disk> disks = new ArrayList<>();

    @Override
    public void startElement(String uri, String local, String name, Attributes attributes)
        throws SAXException {
      Map<String, String> values = new HashMap<>();
      for (int i = 0; i < attributes.getLength(); i++) {
        values.put(withoutPrefix(attributes.getQName(i)), attributes.getValue(i));
      }
      switch (withoutPrefix(name)) {
        case "File" -> files.put(values.getOrDefault("id", ""), values);
        case "Disk" -> {
          // A vendor's section may have an element of this name, without attributes.
          if (!values.isEmpty()) {
            disks.add(disk(values));
          }
        }
        default -> {}
      }
      if (disks.size() > MAX_DISKS) {
        throw new SAXException("it lists more than " + MAX_DISKS + " disks");
      }
    }

    private Disk disk(Map<String, String> values) {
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
      return new Disk(
          file.get("href"), compression.equals("identity") ? "" : compression, capacity, 0, 0);
    }

    private static String withoutPrefix(String name) {
      return name.substring(name.indexOf(':') + 1);
    }
  }
}
