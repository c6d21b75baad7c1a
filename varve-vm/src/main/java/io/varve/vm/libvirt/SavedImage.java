// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The definition inside a libvirt save image. libvirt runs its `<emulator>` to parse it, even if
/// the domain gets another definition, and an image may come from a replica or a shared pool.
final class SavedImage {
  private static final String MAGIC = "LibvirtQemudSave";
  private static final int VERSION = 2;
  private static final int PADDING = 64 << 10;
  private static final int HEADER = 92;
  private static final int LENGTH_AT = 20;
  private static final int FORMAT_AT = 28;
  private static final int COOKIE_AT = 32;
  private static final int SPARSE = 6;
  private static final int MAX_LENGTH = 16 << 20;
  private static final Pattern INSTALLED =
      Pattern.compile("/usr/(bin|libexec)/(kvm|qemu-kvm|qemu-system-\\w+)");

  private SavedImage() {}

  /// Refuses an image that names a program other than the domain's emulator or an installed QEMU.
  static void requireKnownEmulator(Path image, Definition domain)
      throws VmException, LibvirtException {
    String xml = definition(image);
    if (xml != null) {
      requireKnownEmulator(xml, domain);
    }
  }

  /// An image with the same definition and no memory, with space for another definition.
  static byte[] withoutMemory(SavedMemory memory, Definition domain)
      throws VmException, LibvirtException {
    String xml = Objects.requireNonNullElse(definition(memory.file()), memory.definition());
    requireKnownEmulator(xml, domain);
    return header(xml, 2 * domain.xml().length());
  }

  /// What precedes an uncompressed migration stream.
  static byte[] header(String xml, int spareBytes) {
    return new Header(0, xml, "", 0).encode(spareBytes);
  }

  /// The part of an image that precedes QEMU's migration stream.
  ///
  /// @param format of the stream; 0 unless it is compressed or sparse
  /// @param cookie libvirt's own data, such as the CPU that it had chosen
  /// @param streamOffset in the image that it was read from
  record Header(int format, String xml, String cookie, long streamOffset) {

    /// @throws IOException if the file is not a save image of the known version
    static Header read(Path image) throws IOException {
      try (InputStream in = Files.newInputStream(image)) {
        ByteBuffer fixed = ByteBuffer.wrap(in.readNBytes(HEADER)).order(ByteOrder.nativeOrder());
        int length = fixed.limit() == HEADER ? fixed.getInt(LENGTH_AT) : 0;
        if (length <= 0 || length > MAX_LENGTH || fixed.getInt(MAGIC.length()) != VERSION) {
          throw new IOException("it is not a libvirt save image of version " + VERSION);
        }
        byte[] data = in.readNBytes(length);
        int cookieAt = fixed.getInt(COOKIE_AT);
        return new Header(
            fixed.getInt(FORMAT_AT),
            text(data, 0),
            cookieAt > 0 && cookieAt < data.length ? text(data, cookieAt) : "",
            HEADER + length);
      }
    }

    private static String text(byte[] data, int from) {
      return new String(data, from, data.length - from, UTF_8).split("\0", 2)[0];
    }

    /// QEMU seeks in such a stream.
    boolean isSparse() {
      return format == SPARSE;
    }

    Header withXml(String other) {
      return new Header(format, other, cookie, streamOffset);
    }

    byte[] encode(int spareBytes) {
      byte[] text = (xml + '\0').getBytes(UTF_8);
      byte[] extra = cookie.getBytes(UTF_8);
      int length = text.length + extra.length + spareBytes + PADDING;
      return ByteBuffer.allocate(HEADER + length)
          .order(ByteOrder.nativeOrder())
          .put(MAGIC.getBytes(UTF_8))
          .putInt(VERSION)
          .putInt(LENGTH_AT, length)
          .putInt(FORMAT_AT, format)
          .putInt(COOKIE_AT, extra.length == 0 ? 0 : text.length)
          .put(HEADER, text)
          .put(HEADER + text.length, extra)
          .array();
    }
  }

  private static void requireKnownEmulator(String xml, Definition domain)
      throws VmException, LibvirtException {
    for (String emulator : emulators(Definition.parse(xml))) {
      if (!emulators(domain).contains(emulator) && !INSTALLED.matcher(emulator).matches()) {
        throw new VmException(
            "the memory was saved by another emulator than the domain has: "
                + AllowList.printable(emulator),
            "If you trust that program, set it with virsh edit. Or boot the guest without its"
                + " memory.");
      }
    }
  }

  private static List<String> emulators(Definition definition) {
    return Xml.descendants(definition.root(), "devices", "emulator").stream()
        .map(element -> element.getTextContent())
        .toList();
  }

  /// Null if only root may read it, which shows that libvirt wrote it.
  private static @Nullable String definition(Path image) throws VmException {
    try {
      if (!Files.isReadable(image) && Files.getAttribute(image, "unix:uid").equals(0)) {
        return null;
      }
      return Header.read(image).xml();
    } catch (IOException e) {
      throw new VmException(
          "cannot read %s: %s".formatted(image, e.getMessage()),
          "Boot the guest without its memory.",
          e);
    }
  }
}
