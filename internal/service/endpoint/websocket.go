package endpoint

import (
	"io"
	"net/http"
	"time"

	"github.com/gorilla/websocket"
)

// upgrader accepts what etcd's does. Browsers send their token as the subprotocol Bearer, and want it confirmed.
var upgrader = websocket.Upgrader{CheckOrigin: func(*http.Request) bool { return true }, Subprotocols: []string{"Bearer"}}

// webSocket carries one call of the JSON API.
type webSocket struct {
	conn     *websocket.Conn
	requests *io.PipeReader
}

// upgradeToWebSocket begins to read the client's messages. It calls gone when the client has left.
func upgradeToWebSocket(w http.ResponseWriter, r *http.Request, gone func()) (webSocket, error) {
	conn, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return webSocket{}, err
	}
	conn.SetReadLimit(maxJSONRequest)
	requests, pipe := io.Pipe()
	go func() {
		for err := error(nil); err == nil; {
			var message []byte
			if _, message, err = conn.ReadMessage(); err == nil {
				_, err = pipe.Write(message)
			}
		}
		gone()
		pipe.CloseWithError(io.ErrUnexpectedEOF)
	}()
	return webSocket{conn, requests}, nil
}

func (s webSocket) respond(_ int, body []byte) error {
	if err := s.conn.SetWriteDeadline(time.Now().Add(jsonTimeout)); err != nil {
		return err
	}
	return s.conn.WriteMessage(websocket.TextMessage, body)
}

func (s webSocket) close() {
	goodbye := websocket.FormatCloseMessage(websocket.CloseNormalClosure, "")
	_ = s.conn.WriteControl(websocket.CloseMessage, goodbye, time.Now().Add(time.Second)) // the client may be gone
	s.conn.Close()
	s.requests.Close()
}
