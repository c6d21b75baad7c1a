// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.InternalSnapshots;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.img.ImgException;
import io.varve.img.args.KeyValues;
import io.varve.img.open.ImageSpec;
import io.varve.img.open.Images;
import io.varve.img.open.OpenHow;
import io.varve.img.open.OpenedImage;
import io.varve.img.shell.Scratch;
import io.varve.nbd.ChainExport;
import io.varve.nbd.Export;
import io.varve.nbd.part.PartOfDisk;
import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The image that `qemu-nbd` offers.
final class ServedImage implements Closeable {
  private final OpenedImage image;
  private final @Nullable Chain scratch;
  private final Export export;

  private ServedImage(OpenedImage image, @Nullable Chain scratch, Export export) {
    this.image = image;
    this.scratch = scratch;
    this.export = export;
  }

  static ServedImage open(Images images, ServeOptions options) throws ImgException, IOException {
    boolean writes = !options.readOnly && !options.snapshot && options.load == null;
    OpenHow how =
        (writes ? OpenHow.readWrite() : OpenHow.readOnly())
            .withCache(options.cache)
            .withUnmap(options.unmap);
    String name = String.valueOf(options.image);
    OpenedImage image = images.open(new ImageSpec(name, options.format, options.imageOpts), how);
    try {
      requireBitmaps(image, options.bitmaps);
      Chain scratch = options.snapshot ? Scratch.over(image) : null;
      Chain shown =
          scratch != null
              ? scratch
              : options.load == null ? image.chain() : atSnapshot(image, options.load);
      Export export =
          ChainExport.shared(shown, options.readOnly || options.load != null)
              .describedAs(options.description)
              .offering(context -> offered(context, options));
      return new ServedImage(image, scratch, part(export, options));
    } catch (ImgException | IOException | RuntimeException e) {
      image.close();
      throw e;
    }
  }

  private static Export part(Export disk, ServeOptions options) throws ImgException, IOException {
    if (options.offset > disk.size()) {
      throw new ImgException(
          "Offset (%d) cannot be greater than size of the image (%d)"
              .formatted(options.offset, disk.size()));
    }
    return options.offset > 0 || options.writeThrough
        ? new PartOfDisk(disk, options.offset, options.writeThrough)
        : disk;
  }

  private static boolean offered(String context, ServeOptions options) {
    return context.equals(Export.ALLOCATION)
        || options.depth && context.equals(Export.DEPTH)
        || context.startsWith(Export.BITMAP)
            && options.bitmaps.contains(context.substring(Export.BITMAP.length()));
  }

  private static void requireBitmaps(OpenedImage image, List<String> names) throws ImgException {
    for (String name : names) {
      boolean known =
          image.top() instanceof Qcow2Layer layer
              && layer.bitmaps().list().stream().anyMatch(each -> each.name().equals(name));
      if (!known) {
        throw new ImgException("Bitmap '" + name + "' is not found");
      }
    }
  }

  private static Chain atSnapshot(OpenedImage image, String asked)
      throws ImgException, IOException {
    if (!(image.top() instanceof Qcow2Layer layer)) {
      throw new ImgException("Failed to load snapshot: the image has none inside");
    }
    InternalSnapshots snapshots = layer.snapshots();
    int index = find(snapshots.list(), asked);
    if (index < 0) {
      throw new ImgException("Failed to load snapshot: Can't find snapshot");
    }
    List<Layer> layers = new ArrayList<>(image.layers());
    layers.set(0, snapshots.viewAt(index));
    return Chain.of(layers);
  }

  /// `snapshot.id=ID,snapshot.name=NAME`, or one word: an id if there is such an id, else a name.
  private static int find(List<InternalSnapshot> all, String asked) throws ImgException {
    if (!asked.startsWith("snapshot.")) {
      int byId = indexOf(all, asked, null);
      return byId >= 0 ? byId : indexOf(all, null, asked);
    }
    String id = null;
    String name = null;
    for (KeyValues.Entry entry : KeyValues.parse(asked, null).entries()) {
      switch (entry.key()) {
        case "snapshot.id" -> id = entry.value();
        case "snapshot.name" -> name = entry.value();
        default -> throw new ImgException("Invalid parameter '" + entry.key() + "'");
      }
    }
    return indexOf(all, id, name);
  }

  private static int indexOf(
      List<InternalSnapshot> all, @Nullable String id, @Nullable String name) {
    for (int i = 0; i < all.size(); i++) {
      InternalSnapshot each = all.get(i);
      if ((id == null || each.id().equals(id)) && (name == null || each.name().equals(name))) {
        return i;
      }
    }
    return -1;
  }

  Export export() {
    return export;
  }

  @Override
  public void close() throws IOException {
    if (scratch != null) {
      scratch.top().close();
    }
    image.close();
  }
}
