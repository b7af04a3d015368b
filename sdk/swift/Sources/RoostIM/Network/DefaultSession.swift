import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

/// The default `URLSession`. It caches nothing on disk, so that a logout leaves no file behind.
let defaultSession: URLSession = {
    let configuration = URLSessionConfiguration.ephemeral
    configuration.urlCache = nil
    #if canImport(FoundationNetworking)
    // Disable keep-alive: on Linux, `flush` does not drop the previous network's connections.
    configuration.httpAdditionalHeaders = ["Connection": "close"]
    return URLSession(configuration: configuration, delegate: Forwarder(), delegateQueue: nil)
    #else
    return URLSession(configuration: configuration)
    #endif
}()

#if canImport(FoundationNetworking)
/// Forwards callbacks to each task's delegate, which a session on Linux does not call.
private final class Forwarder: NSObject, URLSessionDataDelegate {
    func urlSession(_ session: URLSession, dataTask: URLSessionDataTask, didReceive data: Data) {
        (dataTask.delegate as? any URLSessionDataDelegate)?.urlSession(session, dataTask: dataTask, didReceive: data)
    }

    func urlSession(_ session: URLSession, task: URLSessionTask, didCompleteWithError error: (any Error)?) {
        task.delegate?.urlSession(session, task: task, didCompleteWithError: error)
    }
}
#endif
