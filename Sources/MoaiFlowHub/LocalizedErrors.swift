#if canImport(FoundationEssentials)
  public import FoundationEssentials
#else
  public import Foundation
#endif

extension HubConfigurationError: LocalizedError { public var errorDescription: String? { description } }
extension HubFileError: LocalizedError { public var errorDescription: String? { description } }
extension HubStartError: LocalizedError { public var errorDescription: String? { description } }
