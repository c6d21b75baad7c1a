// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.Layer;
import io.varve.image.storage.Storage;
import io.varve.img.ImgException;
import io.varve.img.open.NodeOpener.FoundNode;
import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// An image of which only the file is open: its format is known by name, but not entered.
public final class ImageFile implements Closeable {
  private final FoundNode node;
  private NodeName rawName;

  ImageFile(FoundNode node) {
    this.node = node;
    this.rawName = node.file().name();
  }

  /// The format; `file` or `host_device` where the options name no format at all.
  public String driver() {
    return node.driver();
  }

  /// True if the options name what the bytes lie in, and no format.
  public boolean isProtocol() {
    return NodeOpener.isProtocol(driver());
  }

  /// False if the options say that it has no backing file, whatever the image says.
  public boolean mayHaveBase() {
    return !node.noBacking();
  }

  /// The file itself.
  public Storage file() {
    return node.file().bottom().storage();
  }

  /// What the image's bytes lie in: the file, or a part of it.
  public Storage storage() {
    return node.file().storage();
  }

  /// The image itself, for one of another maker's format; it takes the file over.
  ///
  /// @param telling gets the options that change what is read
  public Layer openForeign(Images images, boolean forceShare, Map<String, Object> telling)
      throws ImgException, IOException {
    OpenHow how = OpenHow.readOnly().forMetadata().withForceShare(forceShare);
    return new ForeignImages(images.console(), images.objects(), node, how).open(telling);
  }

  /// The part of the file that is the disk, for a raw image.
  public Storage rawPart() throws ImgException {
    FileNode part = RawOptions.cut(node.file(), node.options());
    rawName = part.name();
    return part.storage();
  }

  /// Takes the options of the qcow2 driver; answers those that change what is read.
  public Map<String, String> takeQcow2Options() throws ImgException, IOException {
    Qcow2NodeOptions options = Qcow2NodeOptions.take(node.options());
    options.requireFits(node.file().storage());
    return options.telling();
  }

  /// Takes the options of the luks driver.
  ///
  /// @param telling gets those that change what is read
  /// @return the file with the header, still open; null where the volume begins with its header
  public @Nullable Part takeLuksOptions(Images images, Map<String, Object> telling)
      throws ImgException {
    FileOpener files = new FileOpener(images.console(), images.objects(), FileUse.LOOK);
    FileNode header = LuksNodes.take(node.options(), files, telling);
    return header == null ? null : part("header", header);
  }

  /// The file's name as it was given, without a protocol.
  public String plainFileName() {
    return node.file().fileName();
  }

  /// A node that the image's bytes lie in, as information about the image names it.
  ///
  /// @param role what it is to the node above: `file`, `image`, `children.0`
  /// @param name as QEMU shows it
  /// @param below the nodes that it stands before
  /// @param image the image that it is, null where it is none
  public record Part(
      String role,
      String driver,
      String name,
      Storage storage,
      List<Part> below,
      @Nullable ImageFile image) {}

  /// What the image lies in.
  public Part part() {
    return part("file", node.file());
  }

  private static Part part(String role, FileNode node) {
    List<Part> below = new ArrayList<>();
    for (FileNode.Child child : node.below()) {
      below.add(part(child.role(), child.node()));
    }
    boolean plain = below.isEmpty() && !FileNode.isNull(node.driver());
    String name = plain ? node.fileName() : node.name().text();
    return new Part(role, node.driver(), name, node.storage(), below, node.image());
  }

  /// The name of the image, as QEMU shows it.
  ///
  /// @param telling options that change what is read
  public String shownName(Map<String, ?> telling) {
    return driver().equals("raw")
        ? rawName.text()
        : NodeName.ofFormat(driver(), node.file().name(), telling, null).text();
  }

  @Override
  public void close() throws IOException {
    node.file().storage().close();
  }
}
