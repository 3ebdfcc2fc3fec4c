import Model
import Wire

/// What IncrementalAlterConfigs and AlterConfigs have in common.
protocol ConfigChangeRequest: ApiRequest where Response: ConfigChangeResponse {
  associatedtype Resource
  var resources: [Resource] { get set }
  var validateOnly: Bool { get }
  static func outcome(_ error: ApiError, of resource: Resource) -> Response.Outcome
}

protocol ConfigChangeResponse {
  associatedtype Outcome
  var responses: [Outcome] { get set }
}

extension IncrementalAlterConfigsResponse: ConfigChangeResponse {}
extension IncrementalAlterConfigsRequest: ConfigChangeRequest {
  static func outcome(_ error: ApiError, of resource: AlterConfigsResource) -> Response.Outcome {
    .init(errorCode: error.code, errorMessage: error.message, resourceType: resource.resourceType, resourceName: resource.resourceName)
  }
}

extension AlterConfigsResponse: ConfigChangeResponse {}
extension AlterConfigsRequest: ConfigChangeRequest {
  static func outcome(_ error: ApiError, of resource: AlterConfigsResource) -> Response.Outcome {
    .init(errorCode: error.code, errorMessage: error.message, resourceType: resource.resourceType, resourceName: resource.resourceName)
  }
}
