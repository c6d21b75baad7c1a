// SPDX-License-Identifier: Apache-2.0

/// Directory trees and external programs.
package io.varve.ops.io;
