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
    byte[] text = xml.getBytes(UTF_8);
    int length = text.length + spareBytes + PADDING;
    return ByteBuffer.allocate(HEADER + length)
        .order(ByteOrder.nativeOrder())
        .put(MAGIC.getBytes(UTF_8))
        .putInt(VERSION)
        .putInt(length)
        .put(HEADER, text)
        .array();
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
      try (InputStream in = Files.newInputStream(image)) {
        ByteBuffer header = ByteBuffer.wrap(in.readNBytes(HEADER)).order(ByteOrder.nativeOrder());
        int length = header.limit() == HEADER ? header.getInt(LENGTH_AT) : 0;
        if (length <= 0 || length > MAX_LENGTH) {
          throw new IOException("it is not a libvirt save image");
        }
        return new String(in.readNBytes(length), UTF_8).split("\0", 2)[0];
      }
    } catch (IOException e) {
      throw new VmException(
          "cannot read %s: %s".formatted(image, e.getMessage()),
          "Boot the guest without its memory.",
          e);
    }
  }
}
