// SPDX-License-Identifier: Apache-2.0

/// Loads, updates and stores the persistent bitmaps of an image.
package io.varve.image.qcow2.bitmap.internal;
