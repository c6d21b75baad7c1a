// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.image.LayerFormat;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/// Finds the format that a request declares, or that a file name suggests.
final class ImageFormats {
  private ImageFormats() {}

  static LayerFormat declared(String format) throws IOException {
    String id = format.toLowerCase(Locale.ROOT);
    return LayerFormat.of(id.equals("vhd") ? "vpc" : id);
  }

  /// Null if the extension suggests none.
  static @Nullable LayerFormat ofName(Path file) {
    String name = String.valueOf(file.getFileName()).toLowerCase(Locale.ROOT);
    return switch (name.substring(name.lastIndexOf('.') + 1)) {
      case "qcow2", "qcow" -> LayerFormat.QCOW2;
      case "raw", "img", "iso" -> LayerFormat.RAW;
      case "vmdk" -> LayerFormat.VMDK;
      case "vhdx", "avhdx" -> LayerFormat.VHDX;
      case "vhd", "avhd" -> LayerFormat.VPC;
      case "vdi" -> LayerFormat.VDI;
      case "qed" -> LayerFormat.QED;
      default -> null;
    };
  }
}
