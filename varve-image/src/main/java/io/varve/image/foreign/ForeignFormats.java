// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.BackingChainException;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Opens images in formats other than qcow2 and raw.
///
/// ```java
/// try (Layer disk = ForeignFormats.open(LayerFormat.VDI, file, ExtentSource.NONE)) {
///   disk.readHeld(GuestOffset.ZERO, buffer);
/// }
/// ```
public final class ForeignFormats {
  private ForeignFormats() {}

  /// Opens an image and takes over `storage`: the layer closes it, also when opening fails.
  ///
  /// @param extents opens what a VMDK descriptor names
  /// @throws io.varve.image.WrongFormatException if the file is of another format
  /// @throws io.varve.image.UnsupportedImageException if it needs an unsupported feature, such as
  ///   the parent of a VDI
  /// @throws io.varve.image.CorruptImageException if it breaks the format's rules
  public static Layer open(LayerFormat format, Storage storage, ExtentSource extents)
      throws IOException {
    return open(format, storage, extents, _ -> {}, false, false);
  }

  /// Like [#open(LayerFormat, Storage, ExtentSource)], with more options.
  ///
  /// @param notices receives the diagnostics that QEMU prints in addition to an error
  /// @param forCheck tolerate the damage that [ForeignCheck] reports
  /// @param writable open the layer for writing; `extents` must then do the same
  public static Layer open(
      LayerFormat format,
      Storage storage,
      ExtentSource extents,
      Consumer<String> notices,
      boolean forCheck,
      boolean writable)
      throws IOException {
    try {
      return switch (format) {
        case VMDK -> VmdkLayer.open(storage, extents, writable);
        case VPC -> VhdLayer.open(storage, VhdSize.AUTO, writable);
        case VHDX -> VhdxLayer.open(storage, notices, forCheck, writable);
        case VDI -> VdiLayer.open(storage, writable);
        case QCOW -> QcowLayer.open(storage);
        case QED -> QedLayer.open(storage);
        case PARALLELS -> ParallelsLayer.open(storage);
        case BOCHS -> BochsLayer.open(storage);
        case CLOOP -> CloopLayer.open(storage);
        case QCOW2, RAW -> throw new IllegalArgumentException(format + " has a layer of its own");
      };
    } catch (IOException | RuntimeException e) {
      closeAfter(e, storage);
      throw e;
    }
  }

  /// Like [#open], for a VHD with an explicit choice of size field.
  public static Layer openVhd(Storage storage, VhdSize from, boolean writable) throws IOException {
    try {
      return VhdLayer.open(storage, from, writable);
    } catch (IOException | RuntimeException e) {
      closeAfter(e, storage);
      throw e;
    }
  }

  private static void closeAfter(Exception failure, Storage storage) {
    try {
      storage.close();
    } catch (IOException again) {
      failure.addSuppressed(again);
    }
  }

  /// Probes the format from a file's first bytes, as QEMU does; null if none matches. Use it only
  /// if the user requests detection. A fixed VHD has no signature at its start.
  ///
  /// @param start the first 2048 bytes, or all of a shorter file
  public static @Nullable LayerFormat probe(ByteBuffer start) {
    ByteBuffer bytes = start.slice().order(ByteOrder.LITTLE_ENDIAN);
    if (begins(bytes, VhdLayer.COOKIE)) {
      return LayerFormat.VPC;
    }
    if (begins(bytes, VhdxLayer.SIGNATURE)) {
      return LayerFormat.VHDX;
    }
    if (bytes.limit() >= 512 && bytes.getInt(0x40) == VdiLayer.SIGNATURE) {
      return LayerFormat.VDI;
    }
    return isVmdk(bytes) ? LayerFormat.VMDK : null;
  }

  private static boolean begins(ByteBuffer bytes, byte[] cookie) {
    return bytes.limit() >= cookie.length
        && bytes.slice(0, cookie.length).equals(ByteBuffer.wrap(cookie));
  }

  /// Recognizes a sparse file by its magic number, and a descriptor by its version line, which only
  /// comments and blank lines may precede.
  private static boolean isVmdk(ByteBuffer bytes) {
    if (bytes.limit() >= 4) {
      int magic = bytes.order(ByteOrder.BIG_ENDIAN).getInt(0);
      if (magic == VmdkHeader.MAGIC_3 || magic == VmdkHeader.MAGIC_4) {
        return true;
      }
    }
    byte[] all = new byte[bytes.limit()];
    bytes.get(0, all);
    String text = new String(all, StandardCharsets.ISO_8859_1);
    int at = 0;
    while (at < text.length()) {
      int lineEnd = text.indexOf('\n', at);
      if (text.charAt(at) == '#') {
        at = lineEnd < 0 ? text.length() : lineEnd + 1;
        continue;
      }
      if (text.charAt(at) != ' ') {
        break;
      }
      if (lineEnd < 0 || !text.substring(at, lineEnd).isBlank()) {
        return false;
      }
      at = lineEnd + 1;
    }
    String rest = text.substring(Math.min(at, text.length()));
    return rest.length() > 10
        && rest.startsWith("version=")
        && "123".indexOf(rest.charAt(8)) >= 0
        && (rest.startsWith("\n", 9) || rest.startsWith("\r\n", 9));
  }

  /// The metadata of a VMDK; empty for any other layer.
  public static Optional<VmdkInfo> vmdk(Layer layer) {
    return layer instanceof VmdkLayer vmdk ? Optional.of(vmdk.info()) : Optional.empty();
  }

  /// Verifies that a backing file has the content ID that a VMDK, VHD or VHDX overlay has recorded.
  /// Other formats record none.
  public static void requireParent(Layer overlay, Layer base) throws BackingChainException {
    if (overlay instanceof VmdkLayer above) {
      long wanted = above.info().parentCid();
      long found = base instanceof VmdkLayer below ? below.info().cid() : -1;
      if (wanted != found) {
        throw new BackingChainException(
            "%s: its parent %s is not as it was when the VMDK was made: expected CID %08x, found %08x"
                .formatted(overlay.name(), base.name(), wanted, found));
      }
    }
    ParentLink link = parent(overlay);
    if (link != null && !link.fits(id(base))) {
      throw new BackingChainException(
          "%s: %s is not the parent over which it was made, or has changed since"
              .formatted(overlay.name(), base.name()));
    }
  }

  private static @Nullable ParentLink parent(Layer layer) {
    if (layer instanceof VhdLayer vhd) {
      return vhd.parent();
    }
    return layer instanceof VhdxLayer vhdx ? vhdx.parent() : null;
  }

  private static @Nullable UUID id(Layer layer) {
    if (layer instanceof VhdLayer vhd) {
      return vhd.id();
    }
    return layer instanceof VhdxLayer vhdx ? vhdx.id() : null;
  }

  /// The block or grain size in bytes, which QEMU reports as the cluster size; 0 if there is none.
  public static long clusterSize(Layer layer) {
    if (layer instanceof VhdLayer vhd) {
      return vhd.blockSize();
    }
    if (layer instanceof VmdkLayer vmdk) {
      return vmdk.extents().isEmpty() ? 0 : vmdk.extents().getFirst().grainBytes();
    }
    return switch (layer.format()) {
      case PARALLELS, BOCHS, CLOOP -> 0;
      default -> layer.clusterSize();
    };
  }

  /// True if reading the data requires a passphrase ([#unlock]).
  public static boolean encrypted(Layer layer) {
    return layer instanceof QcowLayer qcow && qcow.encrypted();
  }

  /// Sets the passphrase of an encrypted image. Call it before the first read.
  public static void unlock(Layer layer, byte[] passphrase) {
    if (layer instanceof QcowLayer qcow) {
      qcow.unlock(passphrase);
    }
  }
}
